find_package(tomlplusplus REQUIRED)
add_library(godwit_simulation STATIC audit.cc cluster.cc failover_run.cc history.cc mover_run.cc network.cc
            older_versions.cc others.cc primaries_run.cc primaries_scenario.cc region.cc scenario.cc source_writer.cc takers.cc witness.cc)
set_source_files_properties(cluster.cc failover_run.cc mover_run.cc primaries_run.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
target_link_libraries(godwit_simulation PUBLIC godwit_transfer godwit_topology godwit_peers godwit_store_layers
                      godwit_store_memory godwit_store_file godwit_store_coding tomlplusplus::tomlplusplus)
target_include_directories(godwit_simulation PUBLIC ${CMAKE_SOURCE_DIR})
target_precompile_headers(godwit_simulation REUSE_FROM godwit_base)

add_executable(godwit_sim main.cc)
target_link_libraries(godwit_sim PRIVATE godwit_simulation godwit_allocator)
target_compile_definitions(godwit_sim
                           PRIVATE GODWIT_SCENARIOS="${CMAKE_CURRENT_SOURCE_DIR}/scenarios")
target_precompile_headers(godwit_sim REUSE_FROM godwit_base)
# The mover and the groups, side by side. A sanitizer makes a run twenty times as long: it sees a
# few of each scenario, and the release build (with the end-to-end tests) as many as it takes to pass
# every rare path.
file(GLOB mover_scenarios CONFIGURE_DEPENDS scenarios/*.toml)
file(GLOB primaries_scenarios CONFIGURE_DEPENDS scenarios/primaries_*.toml)
file(GLOB failover_scenarios CONFIGURE_DEPENDS scenarios/failover_*.toml)
list(REMOVE_ITEM mover_scenarios ${primaries_scenarios} ${failover_scenarios})
foreach(kind mover primaries failover)
  list(TRANSFORM ${kind}_scenarios PREPEND "--scenario;")
  if(GODWIT_SANITIZE)
    set(runs_${kind} --seeds 1 4)
  else()
    set(runs_${kind} --seeds 1 50 --coverage-marks "${CMAKE_CURRENT_SOURCE_DIR}/coverage_marks_${kind}.txt")
  endif()
  add_test(NAME simulation_${kind}
           COMMAND nice -n 19 $<TARGET_FILE:godwit_sim> ${runs_${kind}} ${${kind}_scenarios})
  set_tests_properties(simulation_${kind} PROPERTIES TIMEOUT 1200 COST 300)
  if(NOT GODWIT_SANITIZE)
    # One after the other, on the time that the tests beside them spend waiting.
    set_tests_properties(simulation_${kind} PROPERTIES LABELS e2e RESOURCE_LOCK simulation)
  endif()
endforeach()
godwit_add_test(simulation_test SOURCES sim_test.cc DEPS simulation)
