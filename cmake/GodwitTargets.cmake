# Functions that define libraries, programs and tests.

# The layers of src/ and pg/src/, lowest first. A layer may depend only on earlier layers
# (docs/internals/layers.md).
set(GODWIT_LIBRARY_LAYERS
  base json world pq kv kv_postgres http codec
  store store_layers store_memory store_escaping store_file store_rocksdb
  store_s3 store_azure store_postgres store_schemes
  store_coding clock crdt coordination transfer
  replica_format replica group primary primary_serving primary_nodes mesh objects peers identity gateway
  node library)
set(GODWIT_LAYERS ${GODWIT_LIBRARY_LAYERS}
  config_common daemon_common cli_common config daemon cli
  postgres patroni pg_config pg_daemon pg_cli)

set(GODWIT_INCLUDE_DIRECTORIES ${CMAKE_SOURCE_DIR}/include ${CMAKE_SOURCE_DIR}/src)

# The tests that start no thread. `scripts/test races` builds the target threaded_tests, and runs
# every test that lacks the label no_tsan (tests/README.md).
set(GODWIT_SINGLE_THREADED_TESTS
  base_test store_layers_test store_escaping_test clock_test crdt_test replica_test
  coordination_test group_test primary_test objects_test gateway_test
  kv_postgres_test postgres_test config_test pg_config_test)
# The programs that take long to compile, or to run without optimisation. The stage `extended` runs
# them, and also the tests of each folder that has the label `extended`.
set(GODWIT_EXTENDED_TESTS store_coding_test daemon_test)
if(GODWIT_TESTS)
  add_custom_target(threaded_tests)
  add_custom_target(quick_programs)
  add_custom_target(extended_programs)
endif()

# godwit_mark_extended(TEST PROGRAM)
# Moves a CTest test from the stage `quick` to the stage `extended`, which uses the preset `light`.
function(godwit_mark_extended test program)
  set_property(TEST ${test} APPEND PROPERTY LABELS extended)
  add_dependencies(extended_programs ${program})
endfunction()

# godwit_add_library(NAME SOURCES file... DEPS layer... [LINK library...]
#                    [TESTS file... [TEST_DEPS layer...]])
# Defines the library godwit_NAME and, with TESTS, the unit test NAME_test.
function(godwit_add_library name)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPS;LINK;TESTS;TEST_DEPS" ${ARGN})
  list(FIND GODWIT_LAYERS ${name} own)
  if(own EQUAL -1)
    message(FATAL_ERROR "layer '${name}' is not in GODWIT_LAYERS")
  endif()
  add_library(godwit_${name} STATIC ${ARG_SOURCES})
  target_include_directories(godwit_${name} PUBLIC ${GODWIT_INCLUDE_DIRECTORIES})
  foreach(dep ${ARG_DEPS})
    list(FIND GODWIT_LAYERS ${dep} below)
    if(below EQUAL -1 OR NOT below LESS own)
      message(FATAL_ERROR "layer '${name}' must not depend on '${dep}'")
    endif()
    target_link_libraries(godwit_${name} PUBLIC godwit_${dep})
  endforeach()
  target_link_libraries(godwit_${name} PUBLIC ${ARG_LINK})
  godwit_use_precompiled(godwit_${name})
  if(GODWIT_TESTS AND ARG_TESTS)
    godwit_add_test(${name}_test SOURCES ${ARG_TESTS} DEPS ${name} ${ARG_TEST_DEPS})
  endif()
endfunction()

# godwit_add_program(NAME SOURCES file... [DEPS layer...] [LINK library...])
# Defines a program for tests or benchmarks. The program can include "support/..." headers.
function(godwit_add_program name)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPS;LINK" ${ARGN})
  list(TRANSFORM ARG_DEPS PREPEND godwit_)
  add_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE godwit_base ${ARG_DEPS} ${ARG_LINK})
  target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR}/tests)
  godwit_use_precompiled(${name})
endfunction()

# godwit_add_gtest(NAME SOURCES file... [DEPS layer...] [LINK library...])
# Defines a GoogleTest program, but does not register the program with CTest.
function(godwit_add_gtest name)
  godwit_add_program(${name} ${ARGN})
  target_link_libraries(${name} PRIVATE godwit_sim_world GTest::gmock GTest::gtest_main)
endfunction()

# godwit_add_test(NAME [SHARDS count] [SKIP_IF_SANITIZED filter] SOURCES file... [DEPS layer...]
#                 [LINK library...])
# Defines a GoogleTest program that needs no server, and registers the program with CTest.
# The thread sanitizer runs the program, unless NAME is in GODWIT_SINGLE_THREADED_TESTS or the
# folder has the label no_tsan. In those cases, the program aborts if it starts a thread.
# SHARDS splits a long program into the tests NAME_1, NAME_2 and so on, which start first.
# A build with sanitizers leaves out the tests that match the GoogleTest filter SKIP_IF_SANITIZED.
function(godwit_add_test name)
  cmake_parse_arguments(ARG "" "SHARDS;SKIP_IF_SANITIZED" "" ${ARGN})
  set(command ${name})
  if(GODWIT_SANITIZE AND ARG_SKIP_IF_SANITIZED)
    list(APPEND command --gtest_filter=-${ARG_SKIP_IF_SANITIZED})
  endif()
  godwit_add_gtest(${name} ${ARG_UNPARSED_ARGUMENTS})
  if(ARG_SHARDS)
    set(tests "")
    foreach(shard RANGE 1 ${ARG_SHARDS})
      math(EXPR index "${shard} - 1")
      add_test(NAME ${name}_${shard} COMMAND ${command})
      set_tests_properties(${name}_${shard} PROPERTIES
        COST 2000 ENVIRONMENT "GTEST_TOTAL_SHARDS=${ARG_SHARDS};GTEST_SHARD_INDEX=${index}")
      list(APPEND tests ${name}_${shard})
    endforeach()
  else()
    set(tests ${name})
    add_test(NAME ${name} COMMAND ${command})
  endif()
  get_directory_property(labels LABELS)
  if(name IN_LIST GODWIT_SINGLE_THREADED_TESTS OR "no_tsan" IN_LIST labels)
    set_tests_properties(${tests} PROPERTIES LABELS no_tsan)
    target_link_libraries(${name} PRIVATE godwit_no_threads)
  else()
    add_dependencies(threaded_tests ${name})
  endif()
  if(name IN_LIST GODWIT_EXTENDED_TESTS OR "extended" IN_LIST labels)
    foreach(test ${tests})
      godwit_mark_extended(${test} ${name})
    endforeach()
  else()
    add_dependencies(quick_programs ${name})
  endif()
endfunction()

# godwit_embed_console(VARIABLE file...)
# Generates the source file that defines godwit::daemon::assets(), and sets VARIABLE to its path.
function(godwit_embed_console variable)
  find_program(GZIP gzip REQUIRED)
  set(paths ${ARGN})
  list(TRANSFORM paths REPLACE ".*/" "" OUTPUT_VARIABLE names)
  set(directory ${CMAKE_CURRENT_BINARY_DIR}/assets)
  file(MAKE_DIRECTORY ${directory})
  add_custom_command(OUTPUT ${directory}/assets.cc
    COMMAND ${CMAKE_COMMAND} "-DNAMES=${names}" "-DPATHS=${paths}" -DGZIP=${GZIP}
            -DOUT=${directory} -P ${CMAKE_SOURCE_DIR}/cmake/EmbedFiles.cmake
    DEPENDS ${paths} ${CMAKE_SOURCE_DIR}/cmake/EmbedFiles.cmake VERBATIM)
  set(${variable} ${directory}/assets.cc PARENT_SCOPE)
endfunction()
