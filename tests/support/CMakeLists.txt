# Helpers for tests and benchmarks. The relay does not depend on src/, so that it cannot share a bug
# with the code under test.
add_library(godwit_relay STATIC relay.cc)
target_include_directories(godwit_relay PUBLIC ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(godwit_relay PUBLIC Threads::Threads)
add_executable(relay relay_main.cc)
target_link_libraries(relay PRIVATE godwit_relay)
# Depends on `base` only for the precompiled header, which all tests share.
godwit_add_test(relay_test SOURCES relay_test.cc DEPS base LINK godwit_relay)

add_subdirectory(sim)

# Aborts a single-threaded test that starts a thread. A linker could omit a static library.
add_library(godwit_no_threads OBJECT no_threads.cc)

# The S3 client without sockets, shared by the gateway's unit tests and the simulator.
add_library(godwit_gateway_client STATIC gateway_client.cc)
target_include_directories(godwit_gateway_client PUBLIC ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(godwit_gateway_client PUBLIC godwit_gateway)
godwit_use_precompiled(godwit_gateway_client)
