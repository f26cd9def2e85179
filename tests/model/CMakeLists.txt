set_directory_properties(PROPERTIES LABELS "no_tsan;extended")  # The models have one thread.
add_test(NAME ownership_model COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/ownership)

godwit_add_gtest(log_model_test
  SOURCES log/checkpoints_model.cc log/claims_model.cc log/epochs_model.cc log/following_model.cc
          log/installer_model.cc log/jobs_model.cc log/jumps_model.cc log/log_model_test.cc
          log/losses_model.cc log/runs_model.cc)
add_test(NAME log_model_long COMMAND log_model_test)
set_tests_properties(log_model_long PROPERTIES LABELS long)

godwit_add_gtest(succession_model_test
  SOURCES log/succession_model.cc log/succession_model_test.cc DEPS primary)
add_dependencies(extended_programs succession_model_test)
add_test(NAME succession_model COMMAND succession_model_test --gtest_filter=Succession.*)
add_test(NAME succession_model_long COMMAND succession_model_test --gtest_filter=LongSuccession.*)
set_tests_properties(succession_model_long PROPERTIES LABELS long)
