godwit_add_library(group
  SOURCES events.cc follower.cc group.cc group_reads.cc group_review.cc group_status.cc
          group_upkeep.cc group_writes.cc health.cc metrics.cc probe.cc quorum.cc status_watch.cc
          store_check.cc window.cc write_turns.cc
  DEPS base world kv store clock crdt catalog coordination transfer replica
  TESTS conditions_test.cc follower_test.cc group_test.cc quorum_test.cc status_watch_test.cc
        window_test.cc
  TEST_DEPS store_file store_memory store_layers)
