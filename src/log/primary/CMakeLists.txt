godwit_add_library(log_primary
  SOURCES feed.cc follower.cc leader.cc local_set.cc member.cc replica_set.cc replay.cc restoring.cc
          succession.cc tee.cc voters.cc
  DEPS base world kv store clock transfer replica_format log
  TESTS succession_test.cc replica_set_test.cc
  TEST_DEPS store_file store_memory store_layers)
