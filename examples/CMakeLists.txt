# Example programs. Each uses only the public headers in include/godwit, and also runs as a test.
set_directory_properties(PROPERTIES LABELS no_tsan)  # library_test covers the same threads.
foreach(example replicated_store backups database failover lost_region conflicts older_versions callbacks)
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
# This example needs PostgreSQL servers, so pg/tests/postgres runs it.
add_executable(example_read_your_writes read_your_writes.cc)
target_link_libraries(example_read_your_writes PRIVATE godwit::postgres)
