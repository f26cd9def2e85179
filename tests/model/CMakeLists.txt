godwit_add_program(catalog_trace SOURCES catalog_trace.cc DEPS catalog
                   LINK nlohmann_json::nlohmann_json)
add_test(NAME catalog_model
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run.sh $<TARGET_FILE:catalog_trace>)
