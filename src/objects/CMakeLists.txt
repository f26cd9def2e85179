godwit_add_library(objects
  SOURCES access_keys.cc bucket.cc buckets.cc config.cc listing.cc object.cc record_folder.cc restore.cc s3_error.cc
          uploads.cc uploads_table.cc versions.cc xml.cc
          expiry.cc import_state.cc lifecycle.cc lifecycle_pass.cc tags.cc
          acl.cc cluster_secret.cc cors.cc inventory.cc network.cc policy.cc public_access.cc registry.cc
          version_importer.cc data_keys.cc encrypted_body.cc encryption.cc bucket_locations.cc notifications.cc
  LINK nlohmann_json::nlohmann_json
  DEPS base world store store_coding store_s3 transfer replica group
  TESTS config_test.cc lifecycle_test.cc listing_test.cc restore_test.cc versions_test.cc
  TEST_DEPS primary repair store_file store_layers store_memory)
