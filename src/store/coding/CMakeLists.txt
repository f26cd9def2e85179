godwit_add_library(store_coding
  SOURCES coded_listing.cc coded_multipart.cc coded_store.cc coded_upload.cc coding_spec.cc decoding.cc encoder.cc frames.cc
          gzip_frames.cc key_file.cc plaintext_cache.cc encoding_info.cc decoding_reader.cc encryption.cc upload_notes.cc encoding_writer.cc zstd_frames.cc
  DEPS base world store store_layers
  LINK PkgConfig::ZSTD PkgConfig::ZLIB
  TESTS coding_test.cc frames_test.cc encryption_test.cc
  TEST_DEPS store_memory)
set_source_files_properties(coded_upload.cc encoding_writer.cc zstd_frames.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
