godwit_add_library(group
  SOURCES body_relay.cc catalog_dumps.cc catch_up.cc commit_tracker.cc cut_follower.cc
          interface/events.cc failure_detector.cc follower.cc group.cc health.cc
          record_journal.cc stored_names.cc target_watch.cc
          key_rw_locks.cc maintenance.cc member.cc ping.cc probe.cc quorum.cc read_path.cc
          replica_set.cc replication_queue.cc startup_check.cc status_reporter.cc status_watch.cc
          recovery_probe.cc uncopied_reader.cc write_path.cc catalog_view.cc streamed_puts.cc
  DEPS base world kv store store_layers clock crdt catalog coordination transfer replica
  TESTS conditions_test.cc follower_test.cc group_test.cc large_copy_test.cc late_writes_test.cc
        maintenance_test.cc throughput_test.cc
        push_test.cc rebuild_test.cc scrub_test.cc quorum_test.cc replication_queue_test.cc status_watch_test.cc
  TEST_DEPS store_file store_memory)
