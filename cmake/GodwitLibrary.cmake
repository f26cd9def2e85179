# Defines and installs the libraries that applications link. Each consists of objects that the
# programs need anyway.
#   godwit::godwit    the shared library; installed as the component `library`
#   godwit::static    the same code as an archive, for the Python module; component `static`
#   godwit::postgres  the client library for PostgreSQL clusters; component `static`
include(CMakePackageConfigHelpers)
include(GNUInstallDirs)
include(GodwitExports)
set(objects)
foreach(layer ${GODWIT_LIBRARY_LAYERS})
  list(APPEND objects $<TARGET_OBJECTS:godwit_${layer}>)
endforeach()
set(dependencies OpenSSL::SSL OpenSSL::Crypto PkgConfig::XXHASH PkgConfig::ROCKSDB PkgConfig::ZSTD
                 PkgConfig::ZLIB PkgConfig::LIBPQ PkgConfig::PROTOBUF PkgConfig::FMT Threads::Threads)

add_library(godwit_shared SHARED ${objects})
add_library(godwit::godwit ALIAS godwit_shared)
# Each minor version can change the binary interface.
set_target_properties(godwit_shared PROPERTIES EXPORT_NAME godwit
  VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR})
target_link_libraries(godwit_shared PRIVATE ${dependencies})
target_link_options(godwit_shared PRIVATE LINKER:--gc-sections)
godwit_export_public_names(godwit_shared)
if(GODWIT_CONDA)
  set_target_properties(godwit_shared PROPERTIES INSTALL_RPATH "$ORIGIN/godwit")
endif()

add_library(godwit_archive STATIC ${objects})
add_library(godwit::static ALIAS godwit_archive)
set_target_properties(godwit_archive PROPERTIES EXPORT_NAME static)
target_link_libraries(godwit_archive INTERFACE ${dependencies})

foreach(library godwit_shared godwit_archive)
  set_target_properties(${library} PROPERTIES OUTPUT_NAME godwit LINKER_LANGUAGE CXX)
  target_include_directories(${library} INTERFACE
    $<BUILD_INTERFACE:${CMAKE_SOURCE_DIR}/include> $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
  target_compile_features(${library} INTERFACE cxx_std_23)
endforeach()

add_library(godwit_postgres_archive STATIC $<TARGET_OBJECTS:godwit_postgres>)
add_library(godwit::postgres ALIAS godwit_postgres_archive)
set_target_properties(godwit_postgres_archive PROPERTIES
  OUTPUT_NAME godwit_postgres EXPORT_NAME postgres LINKER_LANGUAGE CXX)
target_link_libraries(godwit_postgres_archive INTERFACE godwit_archive PkgConfig::LIBPQ)
target_include_directories(godwit_postgres_archive INTERFACE
  $<BUILD_INTERFACE:${CMAKE_SOURCE_DIR}/pg/include>)

set(package ${CMAKE_INSTALL_LIBDIR}/cmake/godwit)
install(TARGETS godwit_shared EXPORT godwitTargets LIBRARY COMPONENT library)
install(EXPORT godwitTargets NAMESPACE godwit:: DESTINATION ${package} COMPONENT library)
install(DIRECTORY ${CMAKE_SOURCE_DIR}/include/godwit TYPE INCLUDE COMPONENT library)
configure_package_config_file(${CMAKE_SOURCE_DIR}/cmake/godwitConfig.cmake.in
  ${CMAKE_BINARY_DIR}/generated/godwitConfig.cmake INSTALL_DESTINATION ${package})
write_basic_package_version_file(${CMAKE_BINARY_DIR}/generated/godwitConfigVersion.cmake
  COMPATIBILITY SameMinorVersion)
install(FILES ${CMAKE_BINARY_DIR}/generated/godwitConfig.cmake
              ${CMAKE_BINARY_DIR}/generated/godwitConfigVersion.cmake
        DESTINATION ${package} COMPONENT library)
# The paths in godwit.pc are relative to that file, because the tarball can be unpacked anywhere.
file(RELATIVE_PATH headers_from_libdir ${CMAKE_INSTALL_FULL_LIBDIR} ${CMAKE_INSTALL_FULL_INCLUDEDIR})
configure_file(${CMAKE_SOURCE_DIR}/cmake/godwit.pc.in ${CMAKE_BINARY_DIR}/generated/godwit.pc @ONLY)
install(FILES ${CMAKE_BINARY_DIR}/generated/godwit.pc
        DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT library)

install(TARGETS godwit_archive EXPORT godwitStaticTargets ARCHIVE COMPONENT static)
install(EXPORT godwitStaticTargets NAMESPACE godwit:: DESTINATION ${package} COMPONENT static)
install(TARGETS godwit_postgres_archive EXPORT godwitPostgresTargets ARCHIVE COMPONENT static OPTIONAL)
install(EXPORT godwitPostgresTargets NAMESPACE godwit:: DESTINATION ${package} COMPONENT static)
install(DIRECTORY ${CMAKE_SOURCE_DIR}/pg/include/godwit TYPE INCLUDE COMPONENT static)
