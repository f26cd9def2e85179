set_directory_properties(PROPERTIES LABELS "no_tsan;extended")  # The models have one thread.
godwit_add_program(catalog_trace SOURCES catalog_trace.cc DEPS catalog sim_world
                   LINK nlohmann_json::nlohmann_json)
set(run ${CMAKE_CURRENT_SOURCE_DIR}/run.sh $<TARGET_FILE:catalog_trace>)
add_test(NAME catalog_model COMMAND ${run} 200)
add_test(NAME catalog_model_long COMMAND ${run} 1000)
set_tests_properties(catalog_model_long PROPERTIES LABELS long)

set(write_path python3 ${CMAKE_CURRENT_SOURCE_DIR}/write_path)
add_test(NAME write_path_model COMMAND ${write_path})
add_test(NAME write_path_model_long COMMAND ${write_path} 300)
set_tests_properties(write_path_model_long PROPERTIES LABELS long)

add_test(NAME dumps_model COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/dumps)
add_test(NAME epochs_model COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/epochs)
add_test(NAME cuts_model COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/cuts)
add_test(NAME markers_model COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/markers)
add_test(NAME members_model COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/members)
add_test(NAME ownership_model COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/ownership)

godwit_add_gtest(log_model_test
  SOURCES log/checkpoints_model.cc log/claims_model.cc log/epochs_model.cc log/following_model.cc
          log/installer_model.cc log/jobs_model.cc log/jumps_model.cc log/log_model_test.cc
          log/losses_model.cc log/runs_model.cc)
add_test(NAME log_model_long COMMAND log_model_test)
set_tests_properties(log_model_long PROPERTIES LABELS long)

godwit_add_gtest(succession_model_test
  SOURCES log/succession_model.cc log/succession_model_test.cc DEPS log_primary)
add_dependencies(extended_programs succession_model_test)
add_test(NAME succession_model COMMAND succession_model_test --gtest_filter=Succession.*)
add_test(NAME succession_model_long COMMAND succession_model_test --gtest_filter=LongSuccession.*)
set_tests_properties(succession_model_long PROPERTIES LABELS long)
