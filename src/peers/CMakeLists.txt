set(generated ${CMAKE_BINARY_DIR}/generated/peers/wire.pb)
add_custom_command(OUTPUT ${generated}.cc ${generated}.h
  COMMAND ${PROTOC} -I ${CMAKE_SOURCE_DIR}/src --cpp_out=${CMAKE_BINARY_DIR}/generated peers/wire.proto
  DEPENDS wire.proto)
# Without a target of its own, the command would wait for every library that godwit_peers links.
add_custom_target(godwit_wire_sources DEPENDS ${generated}.cc ${generated}.h)

godwit_add_library(peers
  SOURCES codec.cc links.cc peer_server.cc primary_calls.cc push_batcher.cc remote_node.cc remote_peer.cc remote_store.cc wire.cc
          admin_calls.cc tunnel.cc tunnel_server.cc ${generated}.cc
  DEPS base world kv http store clock catalog coordination transfer replica group primary
  LINK PkgConfig::PROTOBUF
  TESTS push_batcher_test.cc remote_peer_test.cc remote_store_test.cc wire_test.cc
  TEST_DEPS store_memory)
add_dependencies(godwit_peers godwit_wire_sources)
set_source_files_properties(codec.cc ${generated}.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
# The generated code does not follow our warning policy.
set_source_files_properties(${generated}.cc PROPERTIES COMPILE_OPTIONS -w SKIP_PRECOMPILE_HEADERS ON)
