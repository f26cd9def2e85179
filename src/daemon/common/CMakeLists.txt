godwit_add_library(daemon_common
  SOURCES access_log.cc api_service.cc audit_log.cc
          checks.cc console.cc event_hub.cc event_record.cc line_log.cc
          openapi.cc problem_table.cc process.cc process_metrics.cc reload.cc request.cc route.cc
          schema.cc serve.cc shapes.cc
  DEPS base json world http config_common)
