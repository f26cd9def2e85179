godwit_add_library(node
  SOURCES threads/engine.cc threads/event_pump.cc
          config/group_config.cc config/locations.cc config/plan.cc
          reports/group_metrics.cc reports/json_shapes.cc reports/reports.cc reports/trace_shape.cc
          stores/hosting.cc stores/custom_objects.cc stores/item_store.cc stores/public_bucket.cc stores/store_opener.cc
          stores/vault.cc stores/witness_opener.cc
          interface/callers.cc interface/failover_commands.cc
          session/admin.cc session/objects.cc session/session.cc
          calls/call_server.cc calls/calls.cc calls/combine.cc
          core/archive.cc core/primary.cc core/mesh.cc core/nodes.cc core/targets.cc
          core/source_log.cc core/upkeep.cc core/mesh_archive.cc core/mesh_upkeep.cc
          core/stored_group.cc core/copy_back.cc core/origin.cc core/takeovers.cc
          core/catalog_home.cc core/inventory.cc core/offline.cc core/open_group.cc
          core/read_only_store.cc core/read_sources.cc
  DEPS base json world kv kv_postgres http codec store store_schemes store_layers store_coding clock crdt
       coordination transfer peers replica group primary primary_serving primary_nodes mesh objects
  LINK nlohmann_json::nlohmann_json PkgConfig::PROTOBUF
  TESTS calls/call_codec_test.cc calls/combine_test.cc threads/event_pump_test.cc)
