# The Python package `godwit`. To use it from a build, put build/PRESET/python on PYTHONPATH.
if(CMAKE_SOURCE_DIR STREQUAL CMAKE_CURRENT_SOURCE_DIR)
  # Standalone build against an installed library, run once per Python version of a release.
  cmake_minimum_required(VERSION 4.4)
  project(godwit_python LANGUAGES CXX)
  set(CMAKE_CXX_STANDARD 23)
  set(CMAKE_UNITY_BUILD ON)
  include(${CMAKE_CURRENT_SOURCE_DIR}/../cmake/GodwitHardening.cmake)
  find_package(godwit REQUIRED COMPONENTS static)
  add_library(godwit_postgres ALIAS godwit::postgres)
endif()
set(PYBIND11_FINDPYTHON ON)
if(NOT DEFINED Python_EXECUTABLE AND EXISTS /usr/bin/python3)
  set(Python_EXECUTABLE /usr/bin/python3)  # scripts/setup installs this interpreter's headers
endif()
find_package(pybind11 2.10 REQUIRED)

pybind11_add_module(godwit_python NO_EXTRAS native/answers.cc native/convert.cc native/errors.cc native/files.cc native/module.cc native/own_log.cc native/own_store.cc native/sigterm.cc native/single_store.cc native/tracing.cc)
target_link_libraries(godwit_python PRIVATE godwit::static)
target_sources(godwit_python PRIVATE native/databases.cc)
# Do not export the symbols of the static libraries to other modules.
target_link_options(godwit_python PRIVATE -Wl,--exclude-libs,ALL)
set_target_properties(godwit_python PROPERTIES
  OUTPUT_NAME _native LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/python/godwit)
# Symlink the Python files, so that edits need no rebuild. New files are linked by the next build.
add_custom_target(godwit_python_files COMMAND mkdir -p ${CMAKE_BINARY_DIR}/python
  COMMAND cp -rsf ${CMAKE_CURRENT_SOURCE_DIR}/godwit ${CMAKE_BINARY_DIR}/python/)
add_dependencies(godwit_python godwit_python_files)
# godwit.postgres is a separate module, because it does not depend on the stores.
pybind11_add_module(godwit_python_postgres NO_EXTRAS native/errors.cc native/postgres.cc)
target_link_libraries(godwit_python_postgres PRIVATE godwit_postgres)
target_link_options(godwit_python_postgres PRIVATE -Wl,--exclude-libs,ALL)
set_target_properties(godwit_python_postgres PROPERTIES
  OUTPUT_NAME _postgres LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/python/godwit)
add_dependencies(godwit_python_postgres godwit_python_files)
