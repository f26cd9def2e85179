godwit_add_library(coordination
  SOURCES checked_text.cc coordinator.cc etcd.cc etcd_coordinator.cc etcd_members.cc group_file.cc local_coordinator.cc witness.cc
          incident_log.cc incident_watch.cc owner_directory.cc ownership.cc port_watch.cc
  DEPS base world http clock store
  LINK nlohmann_json::nlohmann_json
  TESTS coordinator_test.cc etcd_test.cc group_file_test.cc incident_watch_test.cc
        local_coordinator_crash_test.cc
        local_coordinator_test.cc witness_test.cc
  TEST_DEPS store_memory store_layers)
