godwit_add_library(api
  SOURCES event_pump.cc examination.cc item_objects.cc json.cc json_shapes.cc object_calls.cc object_store.cc pipe.cc places.cc plan.cc replicated_store.cc
          replication_manager.cc runner.cc session.cc upkeep.cc
  DEPS base world kv http store store_schemes store_layers store_coding clock crdt
       coordination transfer peers group primary repair
  LINK nlohmann_json::nlohmann_json
  TESTS api_test.cc bad_input_test.cc clock_test.cc coded_group_test.cc event_pump_test.cc item_objects_test.cc mishaps_test.cc multi_primary_test.cc nodes_test.cc replication_manager_test.cc)

# These tests mostly wait for fsync, so CTest runs them as several entries in parallel.
if(GODWIT_TESTS)
  set(long StoreTest.a_thousand_saves_at_once_are_all_kept)
  set(manager ManagerTest.*:Mishaps.*)
  add_test(NAME api_manager_test COMMAND api_test --gtest_filter=${manager})
  add_test(NAME api_multi_primary_test COMMAND api_test --gtest_filter=MultiPrimary.*)
  add_test(NAME api_nodes_test COMMAND api_test --gtest_filter=Nodes.*)
  add_test(NAME api_long_test COMMAND api_test --gtest_filter=${long})
  set_tests_properties(api_long_test PROPERTIES LABELS long)
  set_tests_properties(api_test PROPERTIES
    ENVIRONMENT GTEST_FILTER=-${manager}:MultiPrimary.*:Nodes.*:${long})
endif()
