godwit_add_library(mesh
  SOURCES merged_values.cc mesh_group.cc mesh_server.cc mesh_set.cc mesh_status.cc mesh_store.cc puller.cc
          remote_store.cc tracking.cc versions.cc
  DEPS base world kv http codec store crdt transfer replica_format replica group primary
       primary_serving primary_nodes
  TESTS mesh_test.cc versions_test.cc
  TEST_DEPS store_memory store_layers)
