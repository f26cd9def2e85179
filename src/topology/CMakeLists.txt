godwit_add_library(topology
  SOURCES comparison.cc events.cc follower.cc health.cc jobs.cc metrics.cc multi_primary.cc
          multi_primary_reads.cc multi_primary_review.cc multi_primary_status.cc multi_primary_upkeep.cc
          multi_primary_writes.cc primary_lease.cc primary_moves.cc primary_reads.cc primary_replica.cc
          primary_role.cc primary_watch.cc probe.cc status_watch.cc store_check.cc sync.cc takeover.cc
          versions.cc window.cc write_turns.cc
  DEPS base world kv store version catalog coordination transfer replica quorum
  TESTS conditions_test.cc external_changes_test.cc follower_test.cc multi_primary_test.cc primary_replica_test.cc quorum_test.cc refusals_test.cc
        status_watch_test.cc targets_test.cc versions_test.cc window_test.cc
  TEST_DEPS store_file store_memory store_layers)
