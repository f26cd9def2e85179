# The package `godwit` for Python: build/PRESET/python is what a PYTHONPATH names.
if(CMAKE_SOURCE_DIR STREQUAL CMAKE_CURRENT_SOURCE_DIR)
  # By itself, on an installed library, for each Python of a release.
  cmake_minimum_required(VERSION 3.25)
  project(godwit_python LANGUAGES CXX)
  set(CMAKE_CXX_STANDARD 23)
  set(CMAKE_UNITY_BUILD ON)
  find_package(godwit REQUIRED)
  add_library(godwit_postgres ALIAS godwit::postgres)
else()
  set(CMAKE_UNITY_BUILD OFF)
endif()
set(PYBIND11_FINDPYTHON ON)
if(NOT DEFINED Python_EXECUTABLE AND EXISTS /usr/bin/python3)
  set(Python_EXECUTABLE /usr/bin/python3)  # the one whose headers scripts/setup installs
endif()
find_package(pybind11 2.10 REQUIRED)

pybind11_add_module(godwit_python NO_EXTRAS native/answers.cc native/convert.cc native/errors.cc native/files.cc native/module.cc native/own_log.cc native/own_store.cc)
target_link_libraries(godwit_python PRIVATE godwit::godwit)
# What the archive has is the module's own, not other modules'.
target_link_options(godwit_python PRIVATE -Wl,--exclude-libs,ALL)
set_target_properties(godwit_python PROPERTIES
  OUTPUT_NAME _native LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/python/godwit)
# The Python files beside it are links, so that they need no build; new ones are found at the next.
add_custom_target(godwit_python_files COMMAND mkdir -p ${CMAKE_BINARY_DIR}/python
  COMMAND cp -rsf ${CMAKE_CURRENT_SOURCE_DIR}/godwit ${CMAKE_BINARY_DIR}/python/)
add_dependencies(godwit_python godwit_python_files)
# godwit.postgres has a module of its own: it needs no store.
pybind11_add_module(godwit_python_postgres NO_EXTRAS native/errors.cc native/postgres.cc)
target_link_libraries(godwit_python_postgres PRIVATE godwit_postgres)
target_link_options(godwit_python_postgres PRIVATE -Wl,--exclude-libs,ALL)
set_target_properties(godwit_python_postgres PROPERTIES
  OUTPUT_NAME _postgres LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/python/godwit)
add_dependencies(godwit_python_postgres godwit_python_files)
