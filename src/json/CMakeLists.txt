godwit_add_library(json
  SOURCES event_shape.cc shape.cc
  DEPS base
  LINK nlohmann_json::nlohmann_json)
