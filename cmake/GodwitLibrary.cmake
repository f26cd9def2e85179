# Defines godwit::godwit, the library that applications link: one archive of GODWIT_LIBRARY_LAYERS.
# Also installs include/godwit and the find_package(godwit) files.
include(CMakePackageConfigHelpers)
include(GNUInstallDirs)
set(objects)
foreach(layer ${GODWIT_LIBRARY_LAYERS})
  get_property(inline_code TARGET godwit_${layer} PROPERTY GODWIT_INLINE_CODE)
  set_source_files_properties(${inline_code} PROPERTIES GENERATED ON)
  list(APPEND objects $<TARGET_OBJECTS:godwit_${layer}> ${inline_code})
endforeach()
add_library(godwit_archive STATIC ${objects})
add_library(godwit::godwit ALIAS godwit_archive)
set_target_properties(godwit_archive PROPERTIES OUTPUT_NAME godwit EXPORT_NAME godwit
                                                LINKER_LANGUAGE CXX)
target_include_directories(godwit_archive INTERFACE
  $<BUILD_INTERFACE:${CMAKE_SOURCE_DIR}/include> $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
target_link_options(godwit_archive INTERFACE ${GODWIT_PRECOMPILED_LINK_OPTIONS})
target_compile_features(godwit_archive INTERFACE cxx_std_23)
target_link_libraries(godwit_archive INTERFACE OpenSSL::SSL OpenSSL::Crypto PkgConfig::XXHASH
                                               PkgConfig::ROCKSDB PkgConfig::ZSTD PkgConfig::ZLIB
                                               PkgConfig::LIBPQ
                                               PkgConfig::PROTOBUF PkgConfig::FMT Threads::Threads)

# godwit::postgres, the client library for PostgreSQL clusters.
add_library(godwit_postgres_archive STATIC $<TARGET_OBJECTS:godwit_postgres>)
add_library(godwit::postgres ALIAS godwit_postgres_archive)
set_target_properties(godwit_postgres_archive PROPERTIES
  OUTPUT_NAME godwit_postgres EXPORT_NAME postgres LINKER_LANGUAGE CXX)
target_link_libraries(godwit_postgres_archive INTERFACE godwit_archive PkgConfig::LIBPQ)
target_include_directories(godwit_postgres_archive INTERFACE
  $<BUILD_INTERFACE:${CMAKE_SOURCE_DIR}/pg/include>)

set(package ${CMAKE_INSTALL_LIBDIR}/cmake/godwit)
install(TARGETS godwit_archive EXPORT godwitTargets ARCHIVE
        DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT development)
install(DIRECTORY ${CMAKE_SOURCE_DIR}/include/godwit ${CMAKE_SOURCE_DIR}/pg/include/godwit
        DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT development)
install(EXPORT godwitTargets NAMESPACE godwit:: DESTINATION ${package} COMPONENT development)
install(TARGETS godwit_postgres_archive EXPORT godwitPostgresTargets ARCHIVE
        DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT development OPTIONAL)
install(EXPORT godwitPostgresTargets NAMESPACE godwit:: DESTINATION ${package} COMPONENT development)
configure_package_config_file(${CMAKE_SOURCE_DIR}/cmake/godwitConfig.cmake.in
  ${CMAKE_BINARY_DIR}/generated/godwitConfig.cmake INSTALL_DESTINATION ${package})
write_basic_package_version_file(${CMAKE_BINARY_DIR}/generated/godwitConfigVersion.cmake
  COMPATIBILITY SameMinorVersion)
install(FILES ${CMAKE_BINARY_DIR}/generated/godwitConfig.cmake
              ${CMAKE_BINARY_DIR}/generated/godwitConfigVersion.cmake
        DESTINATION ${package} COMPONENT development)
