add_subdirectory(format)

set(generated ${CMAKE_BINARY_DIR}/generated/replica/log/log.pb)
add_custom_command(OUTPUT ${generated}.cc ${generated}.h
  COMMAND ${PROTOC} -I ${CMAKE_SOURCE_DIR}/src --cpp_out=${CMAKE_BINARY_DIR}/generated
          replica/log/log.proto
  DEPENDS log/log.proto)

godwit_add_library(replica
  SOURCES log/checkpoints.cc log/frame.cc log/inspect.cc log/log_objects.cc log/marker.cc
          log/old_format.cc log/place.cc log/reader.cc log/run.cc
          decide/attributes.cc decide/decide.cc decide/history.cc
          bodies.cc catalog.cc checkpointer.cc importer.cc inline_bodies.cc install_pass.cc
          installer.cc journal.cc learned_checksums.cc named_bodies.cc opening.cc
          read_only_replica.cc replica.cc sequencer.cc stager.cc tiering.cc ${generated}.cc
  DEPS base world kv store clock transfer replica_format
  LINK nlohmann_json::nlohmann_json PkgConfig::PROTOBUF PkgConfig::ZSTD
  TESTS decide/decisions_test.cc log/stored_log_test.cc replica_simulation_test.cc replica_test.cc
  TEST_DEPS store_file store_memory store_layers)
# The generated code does not follow our warning policy.
set_source_files_properties(${generated}.cc PROPERTIES
  COMPILE_OPTIONS -w SKIP_PRECOMPILE_HEADERS ON SKIP_UNITY_BUILD_INCLUSION ON)
