godwit_add_library(replica_format
  SOURCES bucket_record.cc key_kind.cc marker.cc upload_state.cc version_attributes.cc
          version_key.cc versioning.cc
  DEPS base world store transfer
  LINK nlohmann_json::nlohmann_json)
