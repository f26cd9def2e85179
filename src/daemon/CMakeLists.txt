add_subdirectory(common)
find_file(DYGRAPHS_JS javascript/dygraphs/dygraph.min.js PATHS /usr/share)
find_file(DYGRAPHS_CSS javascript/dygraphs/dygraph.min.css PATHS /usr/share)
if(NOT DYGRAPHS_JS OR NOT DYGRAPHS_CSS)
  message(FATAL_ERROR "the console needs libjs-dygraphs: install it, or run scripts/setup --build")
endif()
file(GLOB web CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/web/*.html ${CMAKE_SOURCE_DIR}/web/*.css
                                ${CMAKE_SOURCE_DIR}/web/*.js ${CMAKE_SOURCE_DIR}/web/*.svg
                                ${CMAKE_SOURCE_DIR}/web/vendor/*.js)
godwit_embed_console(assets ${web} ${DYGRAPHS_JS} ${DYGRAPHS_CSS})

godwit_add_library(daemon
  SOURCES ${assets}
          changes/change_detector.cc changes/change_queue.cc changes/s3_events.cc
          monitoring/attention.cc monitoring/doctor.cc monitoring/drill.cc
          monitoring/event_webhook.cc monitoring/exposure.cc monitoring/history.cc
          monitoring/metrics_text.cc monitoring/node_state.cc monitoring/problem_tracker.cc
          monitoring/incidents.cc monitoring/problems.cc
          monitoring/otlp.cc monitoring/span_exporter.cc monitoring/trace_hub.cc api/trace.cc
          resources/groups.cc resources/jobs.cc resources/node_monitor.cc resources/reload.cc
          resources/s3_endpoint.cc resources/served_shard.cc
          service/api.cc service/forwarding.cc service/schemas.cc service/service.cc
          service/group_view.cc service/router.cc service/scopes.cc service/shard_calls.cc
          service/audit.cc service/dispatcher.cc service/node_calls.cc
          service/shapes.cc service/sign_on.cc
          api/audit.cc
          api/buckets.cc api/console.cc api/doctor.cc api/groups.cc api/hooks.cc api/jobs.cc
          api/objects.cc api/review.cc api/system.cc api/targets.cc api/versions.cc
          daemon.cc setup.cc surroundings.cc
  DEPS base world http store store_coding store_file peers identity gateway node config daemon_common
  LINK nlohmann_json::nlohmann_json
  TESTS changes/change_detector_test.cc changes/s3_events_test.cc
        monitoring/attention_test.cc monitoring/doctor_test.cc monitoring/drill_test.cc
        monitoring/event_webhook_test.cc monitoring/history_test.cc monitoring/node_state_test.cc
        monitoring/problems_test.cc
        service/api_test.cc service/event_record_test.cc service/rate_limit_test.cc
        service/audit_log_test.cc service/dispatcher_test.cc service/group_view_test.cc
        service/request_test.cc service/routes_test.cc service/service_test.cc
        api/console_test.cc api/objects_test.cc api/review_test.cc api/versions_test.cc)
if(GODWIT_TESTS)
  target_compile_definitions(daemon_test PRIVATE GODWIT_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
endif()
