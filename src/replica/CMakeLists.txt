godwit_add_library(replica
  SOURCES applier.cc archive.cc catalog_listing.cc
          checked_listing.cc classify.cc differences.cc exposed_keys.cc
          external_changes.cc fetcher.cc identity.cc importer.cc
          installer.cc intent_log.cc newcomer.cc push.cc reader.cc reconciler.cc replica.cc restored.cc
          rewritten_keys.cc safety_copies.cc scanner.cc stamp.cc store_trust.cc survey.cc tombstone_collector.cc
          kept_bodies.cc local_peer.cc rejected_keys.cc spool.cc
          integrity.cc scrubber.cc stored_attributes.cc version_attributes.cc versioned_write.cc
          version_key.cc history.cc history_listing.cc policy_cache.cc protection_record.cc versioning.cc
          assembler.cc bucket_record.cc upload_state.cc version_merger.cc writer.cc marker.cc
  DEPS base world kv store clock crdt catalog coordination transfer
  LINK nlohmann_json::nlohmann_json
  TESTS classify_test.cc identity_test.cc replica_test.cc stored_attributes_test.cc
  TEST_DEPS store_file store_memory store_layers)
