# Example programs. Each uses only the public headers in include/godwit, and also runs as a test.
set_directory_properties(PROPERTIES LABELS no_tsan)  # library_test covers the same threads.
foreach(example first_store quick_start failover lost_region conflicts older_versions callbacks backups)
  add_executable(example_${example} ${example}.cc)
  target_link_libraries(example_${example} PRIVATE godwit::godwit)
  add_test(NAME example_${example} COMMAND example_${example} ${CMAKE_CURRENT_BINARY_DIR}/lab_${example})
  set_tests_properties(example_${example} PROPERTIES TIMEOUT 120)
endforeach()
# This example keeps its folder, which an earlier build may have written in another format.
add_test(NAME example_first_store_setup COMMAND ${CMAKE_COMMAND} -E rm -rf lab_first_store)
set_tests_properties(example_first_store_setup PROPERTIES FIXTURES_SETUP first_store)
set_tests_properties(example_first_store PROPERTIES FIXTURES_REQUIRED first_store)
# This example needs PostgreSQL servers, so pg/tests/postgres runs it.
add_executable(example_read_your_writes read_your_writes.cc)
target_link_libraries(example_read_your_writes PRIVATE godwit::postgres)
