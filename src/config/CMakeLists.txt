find_package(tomlplusplus REQUIRED)
add_subdirectory(common)
godwit_add_library(config
  SOURCES cluster_starter.cc config.cc environment_group.cc keys.cc node_view.cc starter.cc
          manifest.cc minio_iam.cc minio_policy.cc proxy_config.cc
  LINK PkgConfig::ZLIB nlohmann_json::nlohmann_json
  DEPS base world clock http store store_coding objects identity node config_common
  TESTS config_test.cc node_view_test.cc)
if(GODWIT_TESTS)
  target_compile_definitions(config_test PRIVATE GODWIT_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
endif()
