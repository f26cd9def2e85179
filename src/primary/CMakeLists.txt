godwit_add_library(primary
  SOURCES arrivals.cc conflict.cc feed.cc follower.cc leader.cc local_set.cc member.cc
          pending_writes.cc replica_set.cc replay.cc restoring.cc roster.cc succession.cc tee.cc voters.cc
  DEPS base world kv store clock crdt coordination transfer replica_format replica
  TESTS succession_test.cc replica_set_test.cc local_set_test.cc
  TEST_DEPS store_file store_memory store_layers)
add_subdirectory(serving)
add_subdirectory(nodes)
