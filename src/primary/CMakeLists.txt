godwit_add_library(primary
  SOURCES bucket_guard.cc commit_gate.cc committer.cc executor.cc inherited_versions.cc members.cc
          multi_node_lease.cc primary_lease.cc primary_locator.cc primary_monitor.cc
          primary_mover.cc primary_replica.cc primary_role.cc read_router.cc
          rejected_guard.cc request_forwarder.cc rollback.cc saved_epoch.cc single_node_lease.cc takeover.cc
          write_fence.cc write_forwarder.cc write_router.cc
          local_reads.cc outbox_record.cc outbox_table.cc primary_outbox.cc
  DEPS coordination group
  TESTS catalog_failure_test.cc catalog_reads_test.cc cost_test.cc
        commit_gate_test.cc failover_wait_test.cc initial_sync_test.cc partial_failure_test.cc
        primary_replica_test.cc primary_role_test.cc
        prefilled_targets_test.cc dead_letters_test.cc struggling_target_test.cc
  TEST_DEPS repair store_file store_memory store_layers)
