godwit_add_library(store_redis
  SOURCES redis_session.cc redis_store.cc
  DEPS store store_table
  LINK PkgConfig::HIREDIS)
