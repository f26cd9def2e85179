find_package(tomlplusplus REQUIRED)
add_subdirectory(common)
godwit_add_library(config
  SOURCES cluster_starter.cc config.cc environment_group.cc keys.cc node_view.cc starter.cc
          manifest.cc minio_iam.cc minio_policy.cc tool_configs.cc
  LINK PkgConfig::ZLIB nlohmann_json::nlohmann_json
  DEPS base world clock http store store_coding objects identity node config_common
  TESTS config_test.cc node_view_test.cc)

set(alert_rules_file ${CMAKE_SOURCE_DIR}/packaging/prometheus/godwit-alerts.yml)
set(dashboard_file ${CMAKE_SOURCE_DIR}/packaging/grafana/godwit.json)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${alert_rules_file} ${dashboard_file})
file(READ ${alert_rules_file} alert_rules)
file(READ ${dashboard_file} dashboard)
configure_file(packaged_files.h.in ${CMAKE_BINARY_DIR}/generated/config/packaged_files.h @ONLY)

if(GODWIT_TESTS)
  target_compile_definitions(config_test PRIVATE GODWIT_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
endif()
