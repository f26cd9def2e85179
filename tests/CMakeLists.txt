# CTest runs the C++ tests that need no server. pytest runs everything else (README.md).
add_subdirectory(support)
add_subdirectory(integration)
add_subdirectory(model)
add_subdirectory(sim)
add_subdirectory(fuzz)

# The stage `quick` builds these programs, the examples, and most programs of godwit_add_test.
add_dependencies(quick_programs godwit godwit-pg godwit_python godwit_python_postgres godwit_sim
                 catalog_trace conformance_test relay rocksdb_kill)

# The programs that the Python tests run. `scripts/test e2e` builds only these with optimisation.
add_custom_target(e2e_programs)
add_dependencies(e2e_programs godwit godwit-pg godwit_python godwit_python_postgres conformance_test
                 coordinators_test postgres_database_test regions_test relay example_read_your_writes)
