# CTest runs the C++ tests that need no server. pytest runs everything else (README.md).
add_subdirectory(support)
add_subdirectory(integration)
add_subdirectory(model)
add_subdirectory(sim)
add_subdirectory(fuzz)

# The programs that most Python tests run.
add_custom_target(python_test_programs)
add_dependencies(python_test_programs godwit godwit-pg godwit_python godwit_python_postgres relay)

# Each stage of scripts/test builds one of these targets. godwit_add_test adds to the first two.
add_dependencies(quick_programs python_test_programs conformance_test rocksdb_kill)
add_dependencies(extended_programs godwit_sim)
add_custom_target(e2e_programs)
add_dependencies(e2e_programs python_test_programs conformance_test coordinators_test
                 postgres_database_test regions_test example_read_your_writes)
