godwit_add_library(objects
  SOURCES protocol/config.cc protocol/listing.cc protocol/s3_error.cc
          protocol/policy_pattern.cc protocol/xml.cc
          records/access_keys.cc records/cluster_secret.cc records/data_keys.cc
          records/import_state.cc records/key_record.cc records/record_folder.cc
          tasks/expiry.cc tasks/lifecycle_pass.cc tasks/version_importer.cc
          acl.cc bucket.cc bucket_locations.cc buckets.cc cors.cc encrypted_body.cc encryption.cc
          lifecycle.cc notifications.cc object.cc policy.cc public_access.cc registry.cc tags.cc
          uploads.cc uploads_table.cc versions.cc
  LINK nlohmann_json::nlohmann_json
  DEPS base world store store_coding store_s3 transfer replica group
  TESTS protocol/config_test.cc protocol/listing_test.cc
        records/access_keys_test.cc
        lifecycle_test.cc public_access_test.cc versions_test.cc
  TEST_DEPS primary_serving node store_file store_layers store_memory)
