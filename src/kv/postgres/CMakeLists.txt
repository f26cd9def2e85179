godwit_add_library(kv_postgres
  SOURCES connection_pool.cc fenced_table.cc net_changes.cc postgres_database.cc schema.cc
  DEPS kv pq)
