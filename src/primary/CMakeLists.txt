godwit_add_library(primary
  SOURCES primary_lease.cc primary_moves.cc primary_reads.cc primary_replica.cc primary_role.cc
          primary_watch.cc takeover.cc
  DEPS coordination group
  TESTS primary_replica_test.cc
  TEST_DEPS repair store_file store_memory store_layers)
