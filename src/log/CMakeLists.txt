set(generated ${CMAKE_BINARY_DIR}/generated/log/log.pb)
add_custom_command(OUTPUT ${generated}.cc ${generated}.h
  COMMAND ${PROTOC} -I ${CMAKE_SOURCE_DIR}/src --cpp_out=${CMAKE_BINARY_DIR}/generated log/log.proto
  DEPENDS log.proto)

godwit_add_library(log
  SOURCES stored/checkpoints.cc stored/frame.cc stored/log_objects.cc stored/marker.cc
          stored/inspect.cc stored/old_format.cc stored/place.cc stored/reader.cc stored/run.cc
          decide/attributes.cc decide/decide.cc decide/history.cc
          local/bodies.cc local/catalog.cc local/checkpointer.cc local/importer.cc
          local/inline_bodies.cc local/install_pass.cc local/installer.cc local/journal.cc
          local/learned_checksums.cc local/named_bodies.cc local/read_only_replica.cc
          local/opening.cc local/replica.cc local/sequencer.cc local/stager.cc ${generated}.cc
  DEPS base world kv store clock transfer replica_format
  LINK nlohmann_json::nlohmann_json PkgConfig::PROTOBUF PkgConfig::ZSTD
  TESTS decisions_test.cc stored/stored_log_test.cc local/replica_test.cc
  TEST_DEPS store_file store_memory store_layers)
# The generated code does not follow our warning policy.
set_source_files_properties(${generated}.cc PROPERTIES
  COMPILE_OPTIONS -w SKIP_PRECOMPILE_HEADERS ON SKIP_UNITY_BUILD_INCLUSION ON)
