godwit_add_library(kv
  SOURCES private_files.cc rocks_engine.cc rocks_error.cc rocks_log.cc rocks_options.cc sim_engine.cc
  DEPS base world
  LINK PkgConfig::ROCKSDB
  TESTS database_test.cc rocks_engine_test.cc)
add_subdirectory(postgres)
