file(GLOB own CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/pg/web/*.html ${CMAKE_SOURCE_DIR}/pg/web/*.js)
set(shared api.js banner.js format.js icon.svg shell.js state.js style.css timeline.js ui.js
           vendor/hooks.module.js vendor/htm.module.js vendor/preact.module.js)
list(TRANSFORM shared PREPEND ${CMAKE_SOURCE_DIR}/web/)
godwit_embed_console(assets ${own} ${shared})

godwit_add_library(pg_daemon
  SOURCES ${assets} api.cc attention.cc clusters.cc doctor.cc metrics.cc service.cc shapes.cc
  DEPS base world http daemon_common patroni pg_config
  TESTS attention_test.cc doctor_test.cc)
