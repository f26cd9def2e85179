godwit_add_library(store_postgres
  SOURCES postgres_session.cc postgres_store.cc
  DEPS pq store store_table)
