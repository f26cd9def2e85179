godwit_add_library(api
  SOURCES event_pump.cc examination.cc item_objects.cc json.cc json_shapes.cc object_calls.cc object_store.cc pipe.cc places.cc plan.cc replicated_store.cc
          replication_manager.cc runner.cc session.cc upkeep.cc
  DEPS base world kv http store store_schemes store_layers store_coding version
       coordination transfer peers topology
  LINK nlohmann_json::nlohmann_json
  TESTS api_test.cc bad_input_test.cc clock_test.cc coded_group_test.cc event_pump_test.cc item_objects_test.cc mishaps_test.cc multi_primary_test.cc nodes_test.cc replication_manager_test.cc)
