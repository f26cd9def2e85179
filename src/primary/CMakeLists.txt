godwit_add_library(primary
  SOURCES role/members.cc role/multi_node_lease.cc role/primary_lease.cc role/primary_role.cc
          role/landing.cc role/saved_epoch.cc role/single_node_lease.cc role/takeover.cc
          role/epoch_claim.cc role/marker_keeper.cc role/promotion.cc role/write_fence.cc
          commit/bucket_guard.cc commit/commit_gate.cc commit/committer.cc commit/executor.cc
          commit/inherited_versions.cc commit/refused_writes.cc commit/rollback.cc
          commit/delete_journal.cc
          outbox/outbox_record.cc outbox/outbox_table.cc outbox/primary_outbox.cc
          failover/auto_failback.cc failover/planned_stop.cc failover/primary_monitor.cc
          failover/incident_recorder.cc failover/primary_mover.cc
          routing/local_reads.cc routing/primary_locator.cc routing/read_router.cc
          routing/request_forwarder.cc routing/write_forwarder.cc routing/write_router.cc
          primary_replica.cc
  DEPS coordination group
  TESTS role/marker_keeper_test.cc role/primary_role_test.cc
        commit/commit_gate_test.cc
        routing/failover_wait_test.cc
        failover/promotion_test.cc
        catalog_failure_test.cc catalog_reads_test.cc cost_test.cc cuts_test.cc holes_test.cc
        initial_sync_test.cc partial_failure_test.cc prefilled_targets_test.cc
        primary_replica_test.cc struggling_target_test.cc
  TEST_DEPS repair store_file store_memory store_layers)
