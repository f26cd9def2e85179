godwit_add_library(transfer
  SOURCES attributes.cc bandwidth.cc block_checksums.cc bodies.cc checkpoint.cc comparison.cc content_check.cc content_type.cc copy.cc diff_run.cc extras.cc filter.cc
          gc.cc incoming.cc jobs.cc key_range.cc list_diff.cc modified.cc part_layout.cc parts_copy.cc path_gate.cc progress.cc retention.cc
          slots.cc spool.cc sync.cc verified_body.cc verify.cc
  DEPS base world store
  LINK PkgConfig::ZLIB nlohmann_json::nlohmann_json
  TESTS attributes_test.cc path_gate_test.cc pure_test.cc retention_test.cc spool_test.cc sync_test.cc
        verified_body_test.cc
  TEST_DEPS store_memory store_layers)
