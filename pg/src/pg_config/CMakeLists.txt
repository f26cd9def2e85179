godwit_add_library(pg_config
  SOURCES config.cc
  DEPS base world config_common patroni
  TESTS config_test.cc)
