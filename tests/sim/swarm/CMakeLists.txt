# The reference model and the judge do not depend on the engine, so they cannot share a bug with it.
add_library(godwit_s3_model STATIC
  exemptions.cc judge.cc key_model.cc lineage.cc liveness.cc operation.cc performance.cc recovery.cc
  settings_models.cc sightings.cc)
target_link_libraries(godwit_s3_model PUBLIC godwit_base)
target_include_directories(godwit_s3_model PUBLIC ${CMAKE_SOURCE_DIR}/tests)
godwit_use_precompiled(godwit_s3_model)

godwit_add_test(s3_model_test SOURCES judge_test.cc recovery_test.cc DEPS s3_model)

add_library(godwit_swarm_client STATIC
  client.cc hostile.cc inspection.cc programs.cc story.cc subscriber.cc)
set_source_files_properties(inspection.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
target_link_libraries(godwit_swarm_client PUBLIC godwit_s3_model godwit_simulation)
godwit_use_precompiled(godwit_swarm_client)

# The sanitizers make a test up to 45 times slower, so one that exchanges heartbeats for a simulated
# hour would take minutes.
godwit_add_test(scripted_test SHARDS 16
  SKIP_IF_SANITIZED "BilledRequests.*_nodes*:Tiering.*_nodes*:*.does_not_pause_lifecycle_rules/*"
  SOURCES after_failover_test.cc billing_test.cc deposed_primary_test.cc epochs_test.cc
          events_test.cc forwarding_test.cc holes_test.cc late_report_test.cc local_reads_test.cc
          locations_test.cc lost_disks_test.cc members_test.cc planned_stop_test.cc progress_test.cc
          protections_test.cc records_test.cc return_test.cc script_fixture.cc siblings_test.cc
          compound_faults_test.cc tiering_test.cc unfinished_work_test.cc
  DEPS swarm_client)
set_source_files_properties(compound_faults_test.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
set_source_files_properties(unfinished_work_test.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

add_library(godwit_swarm_strict STATIC direct_reader.cc strict.cc)
target_link_libraries(godwit_swarm_strict PUBLIC godwit_swarm_client)
godwit_use_precompiled(godwit_swarm_strict)
godwit_add_test(strict_test SOURCES strict_test.cc DEPS swarm_strict)

godwit_add_program(godwit_swarm
  SOURCES amnesia.cc backup_tool.cc bit_rot.cc disaster.cc fleet.cc lost_disks.cc main.cc
          member_change.cc nemesis.cc outsider.cc owners.cc plan.cc run.cc
          second_writer.cc store_checks.cc store_faults.cc workload.cc
  DEPS swarm_strict allocator)

# An unoptimised run takes seconds, so `scripts/test swarm` runs the fixed seeds in the light build.
# The address sanitizer runs a few of them, which also shows that the results hold in another build.
if(GODWIT_SANITIZE MATCHES "address")
  add_test(NAME simulation_swarm COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/campaign.py
                                         --program $<TARGET_FILE:godwit_swarm> --seeds 1 3 --jobs 1)
  set_tests_properties(simulation_swarm PROPERTIES COST 1000)
else()
  set_target_properties(godwit_swarm PROPERTIES EXCLUDE_FROM_ALL ON)
endif()
