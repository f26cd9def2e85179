# Every GoogleTest program links this library.
add_library(godwit_sim_world STATIC
  chaos.cc sim_disk.cc sim_engine.cc sim_file.cc sim_storage.cc sim_world.cc)
target_include_directories(godwit_sim_world PUBLIC ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(godwit_sim_world PRIVATE godwit_world godwit_store_layers)
godwit_use_precompiled(godwit_sim_world)

set_directory_properties(PROPERTIES LABELS no_tsan)  # The simulated world has one thread.
godwit_add_test(sim_disk_test SOURCES sim_disk_test.cc DEPS world)
