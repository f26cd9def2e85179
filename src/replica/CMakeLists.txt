godwit_add_library(replica
  SOURCES archive.cc classify.cc differences.cc external_changes.cc fetcher.cc identity.cc merging.cc newcomer.cc
          offers.cc older_versions.cc reconcile.cc refusals.cc replica.cc restored.cc scan.cc stamp.cc
          verifier.cc version_key.cc
  DEPS base world kv store clock crdt catalog coordination transfer
  LINK nlohmann_json::nlohmann_json
  TESTS classify_test.cc replica_test.cc
  TEST_DEPS store_memory store_layers)
