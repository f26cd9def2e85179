godwit_add_library(kv_postgres
  SOURCES connection_pool.cc fenced_table.cc net_changes.cc postgres_database.cc row_cache.cc
          schema.cc
  DEPS kv pq
  TESTS row_cache_test.cc)
