godwit_add_library(patroni
  SOURCES candidates.cc cluster_config.cc death.cc doctor.cc drills.cc failover.cc incidents.cc
          journal.cc journal_text.cc leader_watch.cc machines.cc managed_cluster.cc member_api.cc
          proxy.cc recorder.cc server_monitor.cc sessions.cc setup.cc socket.cc
          startup_message.cc state.cc
  DEPS base world http coordination postgres
  LINK nlohmann_json::nlohmann_json
  TESTS candidates_test.cc death_test.cc doctor_test.cc failover_test.cc incidents_test.cc
        leader_watch_test.cc proxy_test.cc setup_test.cc state_test.cc)
