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
          api.cc api_buckets.cc api_console.cc api_doctor.cc api_groups.cc api_hooks.cc api_jobs.cc api_objects.cc
          api_review.cc api_system.cc api_targets.cc api_versions.cc attention.cc
          change_detector.cc change_queue.cc daemon.cc doctor.cc drill.cc
          event_webhook.cc exposure.cc forwarding.cc groups.cc history.cc jobs.cc metrics_text.cc
          node_monitor.cc node_state.cc reload.cc s3_endpoint.cc s3_events.cc schemas.cc service.cc
          setup.cc shapes.cc shared_port.cc sign_on.cc
          front/front.cc front/group_api.cc front/local_shards.cc front/merge.cc front/router.cc front/tunnel.cc
  DEPS base world http store store_coding repair identity gateway node config daemon_common
  LINK nlohmann_json::nlohmann_json
  TESTS api_test.cc attention_test.cc change_detector_test.cc console_test.cc doctor_test.cc drill_test.cc
        event_record_test.cc event_webhook_test.cc history_test.cc node_state_test.cc objects_test.cc
        rate_limit_test.cc request_test.cc review_test.cc routes_test.cc
        s3_events_test.cc service_test.cc versions_test.cc front/merge_test.cc)
if(GODWIT_TESTS)
  target_compile_definitions(daemon_test PRIVATE GODWIT_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
endif()
