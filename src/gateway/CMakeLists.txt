godwit_add_library(gateway
  SOURCES protocol/auth.cc protocol/checksums.cc protocol/chunk_decoder.cc
          protocol/form.cc protocol/object_headers.cc protocol/payload.cc protocol/presign.cc
          protocol/request.cc protocol/version_xml.cc protocol/xml.cc
          admission/admission_control.cc admission/download.cc admission/fair_pool.cc
          admission/flood_control.cc
          calls/attribute_calls.cc calls/authorization.cc calls/bucket_calls.cc calls/call.cc
          calls/conditions.cc calls/delete_calls.cc calls/encryption_headers.cc calls/form_upload.cc
          calls/forwarded_exchange.cc calls/notifier.cc calls/object_calls.cc calls/other_shards.cc
          calls/routes.cc calls/tag_calls.cc calls/token_service.cc calls/upload_calls.cc
          calls/version_calls.cc calls/web_calls.cc
          adoption/bucket_importer.cc adoption/import_plan.cc
          audit.cc forwarder.cc gateway.cc
  DEPS base world http store store_s3 transfer group objects identity
  LINK nlohmann_json::nlohmann_json
  TESTS protocol/auth_test.cc protocol/chunk_decoder_test.cc
        protocol/xml_test.cc admission/flood_control_test.cc
        gateway_failure_test.cc gateway_multipart_test.cc gateway_test.cc gateway_web_test.cc
  TEST_DEPS primary_serving gateway_client store_layers store_memory)
