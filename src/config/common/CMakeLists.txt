godwit_add_library(config_common
  SOURCES key.cc listen.cc load.cc table_reader.cc value.cc
  DEPS base world
  LINK tomlplusplus::tomlplusplus)
