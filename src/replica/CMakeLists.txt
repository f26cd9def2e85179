add_subdirectory(format)
godwit_add_library(replica
  SOURCES state/archive.cc state/exposed_keys.cc state/external_changes.cc state/local_peer.cc
          state/policy_cache.cc state/push.cc
          trust/classify.cc trust/differences.cc trust/identity.cc trust/marker_note.cc trust/newcomer.cc
          trust/dump_trust.cc trust/restored.cc trust/store_trust.cc trust/survey.cc
          copy/assembler.cc copy/body_finder.cc copy/cut_keeper.cc copy/fetcher.cc
          copy/hole_bodies.cc copy/integrity.cc copy/kept_bodies.cc copy/merge_inputs.cc
          copy/recent_bodies.cc copy/spool.cc copy/version_merger.cc
          reconcile/holes.cc reconcile/importer.cc reconcile/installer.cc reconcile/intent_log.cc
          reconcile/reconciler.cc reconcile/safety_copies.cc reconcile/safety_tombstones.cc
          reconcile/replacement.cc reconcile/journal_segments.cc
          write/applier.cc write/history.cc write/versioned_write.cc write/withdrawals.cc
          write/refused_copies.cc write/set_aside.cc write/writer.cc
          cut/cut_log.cc cut/cuts.cc cut/held_changes.cc
          read/catalog_listing.cc read/checked_listing.cc read/history_listing.cc
          read/hole_reader.cc read/reader.cc
          upkeep/hole_filler.cc upkeep/scanner.cc upkeep/scrubber.cc upkeep/tombstone_collector.cc
          replica.cc
  DEPS base world kv store store_layers store_coding clock crdt catalog coordination transfer replica_format
  LINK nlohmann_json::nlohmann_json
  TESTS format/stored_attributes_test.cc
        copy/recent_bodies_test.cc
        trust/classify_test.cc trust/identity_test.cc
        replica_test.cc
  TEST_DEPS store_file store_memory)
