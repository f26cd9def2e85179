godwit_add_library(node
  SOURCES threads/engine.cc threads/event_pump.cc
          config/group_config.cc config/locations.cc config/plan.cc
          reports/group_metrics.cc reports/json_shapes.cc reports/reports.cc reports/trace_shape.cc
          stores/hosting.cc stores/custom_objects.cc stores/item_store.cc stores/public_bucket.cc stores/store_opener.cc
          stores/vault.cc stores/witness_opener.cc
          interface/callers.cc interface/failover_commands.cc
          session/admin.cc session/objects.cc session/session.cc
          calls/call_server.cc calls/calls.cc calls/combine.cc
          log_core/log_archive.cc log_core/log_group.cc log_core/log_mesh.cc log_core/log_nodes.cc log_core/log_targets.cc
          log_core/log_source.cc log_core/log_upkeep.cc
          log_core/mesh_archive.cc log_core/mesh_upkeep.cc log_core/stored_group.cc
          log_core/copy_back.cc log_core/log_origin.cc log_core/takeovers.cc
          core/catalog_home.cc core/drain.cc core/inventory.cc
          core/membership.cc core/offline.cc core/open_group.cc core/parts.cc
          core/read_only_store.cc core/read_sources.cc core/settings.cc core/targets.cc
  DEPS base json world kv kv_postgres http codec store store_schemes store_layers store_coding clock crdt
       coordination transfer peers group log log_primary log_group log_nodes log_mesh primary repair objects
  LINK nlohmann_json::nlohmann_json PkgConfig::PROTOBUF
  TESTS calls/call_codec_test.cc calls/combine_test.cc threads/event_pump_test.cc)
