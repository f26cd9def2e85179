godwit_add_library(store_postgres
  SOURCES postgres_listing.cc postgres_session.cc postgres_store.cc postgres_table.cc
  DEPS pq store)
