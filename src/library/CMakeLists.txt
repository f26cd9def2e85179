# The quick stage covers the library through the examples and the Python package.
set_directory_properties(PROPERTIES LABELS extended)
godwit_add_library(library
  SOURCES object_store.cc pipe.cc read_only.cc replicated_store.cc replication_manager.cc
          attachment.cc call_client.cc object_calls.cc owner.cc sharded_calls.cc store_impl.cc update_relay.cc
          caller.cc crdt.cc database.cc fiber.cc node_order.cc
  DEPS base world kv crdt http store store_schemes store_layers transfer node
  LINK nlohmann_json::nlohmann_json
  TESTS bad_input_test.cc clock_test.cc coded_group_test.cc item_objects_test.cc mishaps_test.cc
        multi_primary_test.cc nodes_test.cc replicated_store_test.cc replication_manager_test.cc
        read_only_test.cc sharing_test.cc async_test.cc crdt_test.cc database_test.cc
        settings_test.cc)

# These tests mostly wait for fsync, so CTest runs them as several entries in parallel.
if(GODWIT_TESTS)
  set(long StoreTest.a_thousand_saves_at_once_are_all_kept:StoreTest.close_waits_beyond_*)
  set(manager ManagerTest.*:Mishaps.*)
  add_test(NAME library_manager_test COMMAND library_test --gtest_filter=${manager})
  add_test(NAME library_multi_primary_test COMMAND library_test --gtest_filter=MultiPrimary.*)
  add_test(NAME library_nodes_test COMMAND library_test --gtest_filter=Nodes.*)
  add_test(NAME library_long_test COMMAND library_test --gtest_filter=${long})
  set_tests_properties(library_long_test PROPERTIES LABELS long)
  set_tests_properties(library_test PROPERTIES
    ENVIRONMENT GTEST_FILTER=-${manager}:MultiPrimary.*:Nodes.*:${long})
endif()
