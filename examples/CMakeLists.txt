# Example programs. Each uses only the public headers in include/godwit, and also runs as a test.
set_directory_properties(PROPERTIES LABELS no_tsan)  # library_test covers the same threads.
foreach(example replicated_store backups database failover lost_region conflicts older_versions callbacks
                coroutines coroutine_server tour_of_stores tour_of_backups)
  add_executable(example_${example} ${example}.cc)
  target_link_libraries(example_${example} PRIVATE godwit::godwit)
  if(GODWIT_TESTS)
    add_dependencies(quick_programs example_${example})
  endif()
  add_test(NAME example_${example} COMMAND ${CMAKE_COMMAND}
    -DEXAMPLE=$<TARGET_FILE:example_${example}> -DFOLDER=${CMAKE_CURRENT_BINARY_DIR}/lab_${example}
    -P ${CMAKE_CURRENT_SOURCE_DIR}/run_example.cmake)
  set_tests_properties(example_${example} PROPERTIES TIMEOUT 120)
endforeach()
# Like an application, this example compiles its own copy of Asio.
target_link_libraries(example_coroutine_server PRIVATE Boost::headers Threads::Threads)
target_compile_options(example_coroutine_server PRIVATE -UBOOST_ASIO_SEPARATE_COMPILATION)
# godwit itself is linked with mold, but most applications use GNU ld, which is stricter.
target_link_options(example_replicated_store PRIVATE -fuse-ld=bfd)
# This example needs PostgreSQL servers, so pg/tests/postgres runs it.
add_executable(example_read_your_writes read_your_writes.cc)
target_link_libraries(example_read_your_writes PRIVATE godwit::postgres)
if(GODWIT_TESTS)
  add_dependencies(python_test_programs example_read_your_writes)
endif()
