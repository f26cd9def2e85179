godwit_add_library(replica_format
  SOURCES bucket_record.cc catalog_dump.cc cut_record.cc
          hole_record.cc marker.cc protection_record.cc stamp.cc stored_attributes.cc
          origin.cc upload_state.cc version_attributes.cc version_key.cc versioning.cc
  DEPS base world store catalog transfer
  LINK nlohmann_json::nlohmann_json)
