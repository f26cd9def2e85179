godwit_add_library(gateway
  SOURCES admission_control.cc auth.cc authorization.cc bucket_calls.cc call.cc chunk_decoder.cc fair_pool.cc
          gateway.cc object_calls.cc object_headers.cc payload.cc presign.cc request.cc routes.cc
          token_service.cc
          delete_calls.cc tag_calls.cc upload_calls.cc version_calls.cc version_xml.cc xml.cc
          attribute_calls.cc checksums.cc conditions.cc download.cc encryption_headers.cc form.cc form_upload.cc web_calls.cc
          client_origin.cc forwarded_exchange.cc forwarder.cc import_plan.cc bucket_importer.cc
          other_shards.cc notifier.cc
  DEPS base world http store store_s3 transfer group objects identity
  LINK nlohmann_json::nlohmann_json
  TESTS auth_test.cc chunk_decoder_test.cc gateway_failure_test.cc gateway_multipart_test.cc gateway_test.cc
        xml_test.cc gateway_web_test.cc client_origin_test.cc
  TEST_DEPS primary gateway_client store_layers store_memory)
