godwit_add_library(store_s3
  SOURCES s3_chunked_body.cc s3_client.cc s3_config.cc s3_credentials.cc s3_errors.cc s3_headers.cc s3_listing.cc
          s3_metadata_service.cc s3_multipart.cc s3_profile.cc s3_route.cc s3_in_doubt.cc
          s3_buckets.cc s3_service.cc s3_service_listing.cc s3_store.cc s3_xml.cc
          s3_adapter.cc s3_dialect.cc s3_fit.cc s3_probe.cc s3_probe_object.cc
          s3_roles.cc s3_settings.cc s3_snapshot.cc
  DEPS store store_escaping http
  LINK nlohmann_json::nlohmann_json
  TESTS s3_test.cc s3_chunked_body_test.cc s3_client_test.cc s3_connections_test.cc s3_credentials_test.cc
        s3_listing_test.cc s3_multipart_test.cc s3_profile_test.cc s3_random_input_test.cc s3_in_doubt_test.cc
        s3_adapter_test.cc s3_fit_test.cc s3_roles_test.cc s3_snapshot_test.cc
  TEST_DEPS store_memory)
