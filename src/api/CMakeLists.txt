godwit_add_library(api
  SOURCES event_pump.cc examination.cc full_sync.cc item_objects.cc json.cc json_reports.cc object_calls.cc object_store.cc pipe.cc places.cc plan.cc replicated_store.cc
          replication_manager.cc runner.cc session.cc upkeep.cc
  DEPS base world kv http store store_schemes store_layers store_coding version
       coordination journal transfer peers topology replication
  LINK nlohmann_json::nlohmann_json
  TESTS api_test.cc bad_input_test.cc clock_test.cc coded_group_test.cc event_pump_test.cc item_objects_test.cc mishaps_test.cc multi_primary_test.cc nodes_test.cc replication_manager_test.cc)

# Until all groups with a primary stand on the catalog: the same tests there, but for those that wait.
if(GODWIT_TESTS)
  file(STRINGS ${CMAKE_SOURCE_DIR}/tests/not_on_catalog.txt waiting REGEX "^[A-Z]")
  list(TRANSFORM waiting REPLACE " .*" "")
  list(JOIN waiting ":" waiting)
  add_test(NAME api_test_on_catalog
           COMMAND api_test --gtest_filter=StoreTest.*:Mishaps.*:BadInput.*:ClockTest.*:-${waiting})
  set_tests_properties(api_test_on_catalog PROPERTIES TIMEOUT 300 ENVIRONMENT GODWIT_ON_CATALOG=1)
endif()
