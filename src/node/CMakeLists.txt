godwit_add_library(node
  SOURCES admin.cc engine.cc event_pump.cc item_objects.cc json_shapes.cc locations.cc
          group_metrics.cc membership.cc
          objects.cc plan.cc public_bucket.cc reports.cc session.cc settings.cc store_opener.cc
          read_only_store.cc read_sources.cc
          catalog_home.cc offline.cc vault.cc witness_opener.cc
          call_codec.cc call_server.cc calls.cc combine.cc drain.cc group_config.cc hosting.cc
  DEPS base json world kv kv_postgres http store store_schemes store_layers store_coding clock crdt
       coordination transfer peers group primary repair objects
  LINK nlohmann_json::nlohmann_json
  TESTS call_codec_test.cc combine_test.cc event_pump_test.cc)
