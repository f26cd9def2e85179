godwit_add_library(kv
  SOURCES ballast.cc empty_ranges.cc patience.cc private_files.cc rocks_cursor.cc rocks_engine.cc
    rocks_error.cc rocks_log.cc rocks_options.cc row_cache.cc
  DEPS base world
  LINK PkgConfig::ROCKSDB
  TESTS database_test.cc empty_ranges_test.cc patience_test.cc rocks_engine_test.cc row_cache_test.cc)
if(GODWIT_TESTS)
  set(needs_root RocksFiles.a_real_full_disk_*)
  set_tests_properties(kv_test PROPERTIES ENVIRONMENT GTEST_FILTER=-${needs_root})
  add_test(NAME kv_full_disk_test COMMAND kv_test --gtest_filter=${needs_root})
  godwit_mark_extended(kv_full_disk_test kv_test)
endif()
add_subdirectory(postgres)
