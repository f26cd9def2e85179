godwit_add_library(replication
  SOURCES acks.cc activity.cc background.cc conflicts.cc copies.cc deliverer.cc delivery.cc delivery_facts.cc differences.cc drafts.cc endings.cc engine.cc extra_keys.cc failover.cc
          gate.cc group.cc identity.cc known_objects.cc large_put.cc last_comparison.cc last_seen.cc listing.cc members.cc noticed.cc open_puts.cc payload.cc primary_mover.cc primary_replica.cc
          primary_watch.cc read_times.cc reads.cc recent.cc redelivery.cc requests.cc rescue.cc scan.cc store_probe.cc suspects.cc target_agent.cc target_comparison.cc target_watch.cc target_writer.cc teller.cc tenure.cc types.cc
          verification.cc versioned.cc writer.cc
  DEPS base world store version coordination journal transfer topology
  LINK nlohmann_json::nlohmann_json
  TESTS conflicts_test.cc delivery_test.cc edge_cases_test.cc events_test.cc group_test.cc identity_test.cc large_put_test.cc
        last_comparison_test.cc
        late_at_primary_test.cc listing_test.cc meanwhile_test.cc moves_test.cc noticed_test.cc reads_test.cc refusals_test.cc requests_test.cc rescue_test.cc settling_test.cc tenure_test.cc workers_test.cc
  TEST_DEPS kv store_layers store_memory)
