godwit_add_library(store_azure
  SOURCES azure_blocks.cc azure_client.cc azure_credentials.cc azure_format.cc azure_listing.cc
          azure_store.cc
  DEPS store store_escaping store_s3 http
  LINK nlohmann_json::nlohmann_json
  TESTS azure_test.cc)
