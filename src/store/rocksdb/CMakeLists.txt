godwit_add_library(store_rocksdb
  SOURCES bodies.cc table_access.cc commits.cc objects.cc database_dir.cc rocks_body.cc rocks_listing.cc rocks_multipart.cc
          rocks_store.cc rows.cc uploads.cc
  DEPS kv store
  TESTS rocksdb_test.cc)
