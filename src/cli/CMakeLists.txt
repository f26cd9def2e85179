find_package(CLI11 REQUIRED)
add_subdirectory(common)
godwit_add_library(cli
  SOURCES app.cc bench_store.cc completions.cc config.cc config_commands.cc daemon_commands.cc group_store.cc job_view.cc
          key_commands.cc link_command.cc locations.cc object_commands.cc output.cc
          progress_line.cc prune_command.cc reference.cc review_command.cc review_view.cc service_client.cc service_commands.cc
          service_view.cc session.cc sync_commands.cc upkeep_commands.cc version_commands.cc
          audit_command.cc move_catalogs_command.cc bucket_commands.cc
          debug_command.cc store_doctor.cc trace_command.cc
  DEPS base world http store store_schemes store_s3 store_layers store_coding transfer
       replica config daemon cli_common
  TESTS cli_test.cc doctor_view_test.cc job_view_test.cc output_test.cc review_view_test.cc service_view_test.cc)
