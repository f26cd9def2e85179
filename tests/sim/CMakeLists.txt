set_directory_properties(PROPERTIES LABELS "no_tsan;extended")  # The simulator has one thread.
find_package(tomlplusplus REQUIRED)
add_library(godwit_simulation STATIC
  audit.cc cluster.cc connection.cc core.cc disk_image.cc history.cc linearizability.cc link.cc
  mover_run.cc network.cc others.cc
  region.cc scenario.cc sim_etcd.cc source_writer.cc takers.cc witness.cc)
set_source_files_properties(core.cc mover_run.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
target_link_libraries(godwit_simulation PUBLIC
  godwit_node godwit_sim_world godwit_store_layers godwit_store_memory godwit_store_file
  godwit_store_coding godwit_gateway_client tomlplusplus::tomlplusplus)
target_include_directories(godwit_simulation PUBLIC ${CMAKE_SOURCE_DIR}/tests)
godwit_use_precompiled(godwit_simulation)

add_subdirectory(swarm)

godwit_add_test(fencing_test SOURCES fencing_test.cc ownership_test.cc DEPS swarm_client)

godwit_add_program(godwit_sim SOURCES main.cc primaries_run.cc primaries_scenario.cc
                   DEPS simulation allocator)
target_compile_definitions(godwit_sim
                           PRIVATE GODWIT_SCENARIOS="${CMAKE_CURRENT_SOURCE_DIR}/scenarios")
godwit_add_test(simulation_test SOURCES linearizability_test.cc sim_test.cc DEPS simulation)

# Each scenario has a short test with one seed. Each kind of scenario has a long test, which needs
# an optimised build and runs enough seeds to reach every path listed in coverage_marks_KIND.txt.
file(GLOB mover_scenarios CONFIGURE_DEPENDS scenarios/*.toml)
file(GLOB primaries_scenarios CONFIGURE_DEPENDS scenarios/primaries_*.toml)
list(REMOVE_ITEM mover_scenarios ${primaries_scenarios})
foreach(kind mover primaries)
  foreach(scenario IN LISTS ${kind}_scenarios)
    get_filename_component(name ${scenario} NAME_WE)
    add_test(NAME simulation_${name} COMMAND godwit_sim --seed 1 --scenario ${scenario})
    # A high COST makes CTest start these slow tests first.
    set_tests_properties(simulation_${name} PROPERTIES COST 1000)
  endforeach()
  list(TRANSFORM ${kind}_scenarios PREPEND "--scenario;")
  add_test(NAME simulation_${kind}_long
           COMMAND godwit_sim --seeds 1 50 ${${kind}_scenarios}
                   --coverage-marks ${CMAKE_CURRENT_SOURCE_DIR}/coverage_marks_${kind}.txt)
  set_tests_properties(simulation_${kind}_long PROPERTIES LABELS long)
endforeach()
