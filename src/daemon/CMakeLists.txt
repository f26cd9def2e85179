# Embed the console's files and its chart library in the binary.
find_file(DYGRAPHS_JS javascript/dygraphs/dygraph.min.js PATHS /usr/share)
find_file(DYGRAPHS_CSS javascript/dygraphs/dygraph.min.css PATHS /usr/share)
find_program(GZIP gzip)
if(NOT DYGRAPHS_JS OR NOT DYGRAPHS_CSS OR NOT GZIP)
  message(FATAL_ERROR "the console takes dygraphs and gzip: install libjs-dygraphs and gzip, "
                      "or run scripts/setup --build")
endif()
file(GLOB web CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/web/*.html ${CMAKE_SOURCE_DIR}/web/*.css
                                ${CMAKE_SOURCE_DIR}/web/*.js ${CMAKE_SOURCE_DIR}/web/*.svg
                                ${CMAKE_SOURCE_DIR}/web/vendor/*.js)
list(APPEND web ${DYGRAPHS_JS} ${DYGRAPHS_CSS})
list(TRANSFORM web REPLACE ".*/" "" OUTPUT_VARIABLE web_names)
set(assets_dir ${CMAKE_CURRENT_BINARY_DIR}/assets)
file(MAKE_DIRECTORY ${assets_dir})
add_custom_command(OUTPUT ${assets_dir}/assets.cc
  COMMAND ${CMAKE_COMMAND} "-DNAMES=${web_names}" "-DPATHS=${web}" -DGZIP=${GZIP}
          -DOUT=${assets_dir} -P ${CMAKE_SOURCE_DIR}/cmake/EmbedFiles.cmake
  DEPENDS ${web} ${CMAKE_SOURCE_DIR}/cmake/EmbedFiles.cmake VERBATIM)

godwit_add_library(daemon
  SOURCES ${assets_dir}/assets.cc
          access_log.cc api.cc api_buckets.cc api_doctor.cc api_groups.cc api_hooks.cc api_jobs.cc api_objects.cc
          api_postgres.cc api_review.cc api_system.cc api_targets.cc api_versions.cc attention.cc
          change_detector.cc change_queue.cc console.cc daemon.cc doctor.cc drill.cc event_hub.cc
          event_record.cc event_webhook.cc exposure.cc forwarding.cc groups.cc history.cc jobs.cc line_log.cc metrics_text.cc
          openapi.cc postgres_attention.cc postgres_clusters.cc reload.cc request.cc
          s3_endpoint.cc s3_events.cc schemas.cc service.cc shapes.cc
  DEPS base world http store store_coding repair gateway node patroni config
  LINK nlohmann_json::nlohmann_json
  TESTS api_test.cc attention_test.cc change_detector_test.cc console_test.cc doctor_test.cc drill_test.cc
        event_record_test.cc event_webhook_test.cc history_test.cc objects_test.cc
        postgres_attention_test.cc rate_limit_test.cc request_test.cc review_test.cc routes_test.cc
        s3_events_test.cc service_test.cc versions_test.cc)
set_source_files_properties(${assets_dir}/assets.cc history.cc jobs.cc metrics_text.cc s3_endpoint.cc s3_events.cc
                            PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
if(GODWIT_TESTS)
  target_compile_definitions(daemon_test PRIVATE GODWIT_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
endif()
