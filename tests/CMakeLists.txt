add_subdirectory(support)

# Suites that span layers. Those labelled e2e run beside real servers, which tests/rgw starts.
add_executable(conformance_test
  conformance/cancel_test.cc conformance/conditions_test.cc conformance/copy_test.cc
  conformance/deviations.cc conformance/fixture.cc conformance/list_level_test.cc
  conformance/list_test.cc conformance/lost_answer_test.cc conformance/metadata_test.cc conformance/multipart_test.cc
  conformance/names_test.cc conformance/read_test.cc conformance/stores.cc
  conformance/write_test.cc)
target_link_libraries(conformance_test PRIVATE godwit_store_coding godwit_store_layers godwit_store_memory
                                               godwit_store_file godwit_store_rocksdb godwit_store_s3
                                               godwit_store_postgres godwit_store_redis
                                               GTest::gtest_main)
target_include_directories(conformance_test PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
target_precompile_headers(conformance_test REUSE_FROM godwit_base)
add_test(NAME conformance COMMAND conformance_test --gtest_filter=Local*)

add_executable(coded_sync_test transfer/coded_sync_test.cc)
target_link_libraries(coded_sync_test PRIVATE godwit_transfer godwit_store_coding godwit_store_memory
                                              GTest::gtest_main)
target_include_directories(coded_sync_test PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
target_precompile_headers(coded_sync_test REUSE_FROM godwit_base)
add_test(NAME coded_sync COMMAND coded_sync_test)

add_executable(directories_test transfer/directories_test.cc transfer/disks_test.cc)
target_link_libraries(directories_test PRIVATE godwit_transfer godwit_store_file godwit_store_memory
                                               godwit_store_layers GTest::gtest_main)
target_include_directories(directories_test PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
target_precompile_headers(directories_test REUSE_FROM godwit_base)
add_test(NAME directories COMMAND directories_test)

add_executable(rocksdb_kill kill/rocksdb_kill.cc)
target_link_libraries(rocksdb_kill PRIVATE godwit_store_rocksdb)
target_include_directories(rocksdb_kill PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
target_precompile_headers(rocksdb_kill REUSE_FROM godwit_base)
add_test(NAME rocksdb_kill COMMAND rocksdb_kill)
set_tests_properties(rocksdb_kill PROPERTIES TIMEOUT 300)

add_executable(catalog_trace model/catalog_trace.cc)
target_link_libraries(catalog_trace PRIVATE godwit_catalog nlohmann_json::nlohmann_json)
target_precompile_headers(catalog_trace REUSE_FROM godwit_base)
add_test(NAME catalog_model COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/model/run.sh
                                    $<TARGET_FILE:catalog_trace>)

add_executable(coordinators_test coordination/contract_test.cc)
target_link_libraries(coordinators_test PRIVATE godwit_coordination GTest::gtest_main)
target_include_directories(coordinators_test PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
target_precompile_headers(coordinators_test REUSE_FROM godwit_base)
add_test(NAME coordinators COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/chaos/etcd_server.py
                                   $<TARGET_FILE:coordinators_test>)

add_executable(regions_test regions/regions_test.cc)
target_link_libraries(regions_test PRIVATE godwit_api GTest::gtest_main)
target_include_directories(regions_test PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
target_precompile_headers(regions_test REUSE_FROM godwit_base)

set(WITH_RGW ${CMAKE_CURRENT_SOURCE_DIR}/rgw/with_rgw.sh)
add_test(NAME conformance_rgw COMMAND ${WITH_RGW} $<TARGET_FILE:conformance_test>
                                      --gtest_filter=Rgw*)
add_test(NAME conformance_databases
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/databases/with_databases.sh
                 $<TARGET_FILE:conformance_test> --gtest_filter=Databases*)
add_test(NAME databases
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/databases/with_databases.sh /usr/bin/python3
                 ${CMAKE_CURRENT_SOURCE_DIR}/e2e/databases.py $<TARGET_FILE:godwit>)
add_test(NAME regions COMMAND ${WITH_RGW} $<TARGET_FILE:regions_test>)
add_test(NAME command_line COMMAND ${WITH_RGW} python3 ${CMAKE_CURRENT_SOURCE_DIR}/e2e/e2e.py
                                   $<TARGET_FILE:godwit>)
add_test(NAME command_line_tls COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/e2e/tls.py
                                       $<TARGET_FILE:godwit>)
add_test(NAME daemon COMMAND ${WITH_RGW} python3 ${CMAKE_CURRENT_SOURCE_DIR}/e2e/daemon.py
                             $<TARGET_FILE:godwit>)
foreach(name gateway gateway_clients)
  add_test(NAME ${name} COMMAND ${WITH_RGW} /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/e2e/${name}.py
                                $<TARGET_FILE:godwit>)
endforeach()
add_test(NAME faults COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/e2e/faults.py
                             $<TARGET_FILE:godwit>)
add_test(NAME dashboard COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/e2e/dashboard.py
                                $<TARGET_FILE:godwit>)
add_test(NAME monitoring COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/e2e/monitoring.py
                                 $<TARGET_FILE:godwit>)
add_test(NAME comparisons COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/e2e/comparisons.py
                                  $<TARGET_FILE:godwit>)
add_test(NAME nodes COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/e2e/nodes.py $<TARGET_FILE:godwit>)
add_test(NAME primary_nodes COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/e2e/primary_nodes.py
                                    $<TARGET_FILE:godwit>)
add_test(NAME patterns COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/patterns.py $<TARGET_FILE:godwit>)
add_test(NAME documents COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/documents.sh $<TARGET_FILE:godwit>)
add_test(NAME installed_library COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/library/install.sh
                                        ${CMAKE_BINARY_DIR})
add_test(NAME python COMMAND ${WITH_RGW} ${CMAKE_SOURCE_DIR}/python/tests/run.sh ${CMAKE_BINARY_DIR})
add_test(NAME postgres COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/postgres/run.sh ${CMAKE_BINARY_DIR})
add_test(NAME chaos_checker COMMAND /usr/bin/python3 -m unittest discover
                                    -s ${CMAKE_CURRENT_SOURCE_DIR}/chaos -p *_test.py)
add_test(NAME chaos COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/chaos $<TARGET_FILE:godwit> --suite)
add_test(NAME demo COMMAND ${CMAKE_SOURCE_DIR}/scripts/demo)
add_test(NAME demo_primaries COMMAND ${CMAKE_SOURCE_DIR}/scripts/demo-primaries)
set_tests_properties(demo demo_primaries
                     PROPERTIES LABELS e2e TIMEOUT 300 RESOURCE_LOCK port_7070 ENVIRONMENT GODWIT=$<TARGET_FILE:godwit>)
# These wait for leases, each in a network of its own.
foreach(part failover_test.Proof failover_test.Lease failover_test.Pool failover_test.Asynchronous setup_test.Setup)
  string(REGEX REPLACE "^[a-z_]*[.]" "failover_" name ${part})
  string(TOLOWER ${name} name)
  add_test(NAME ${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/patroni/run.sh ${CMAKE_BINARY_DIR}
                                /usr/bin/python3 -W error::ResourceWarning -m unittest ${part})
  set_tests_properties(${name} PROPERTIES LABELS e2e TIMEOUT 600 SKIP_RETURN_CODE 77)
endforeach()
# All of them wait more than they work, and have servers and ports of their own: several run at once.
set_tests_properties(conformance_rgw conformance_databases databases regions command_line
                     command_line_tls daemon nodes primary_nodes gateway gateway_clients faults dashboard monitoring
                     comparisons documents installed_library python postgres chaos
                     PROPERTIES LABELS e2e TIMEOUT 900)
# The longest begin first.
set_tests_properties(python chaos nodes gateway_clients conformance_rgw failover_lease PROPERTIES COST 200)
# Both install from the build directory.
set_tests_properties(documents installed_library PROPERTIES RESOURCE_LOCK install)

# What those need, so that the release build of scripts/test makes nothing else.
add_custom_target(e2e_programs DEPENDS godwit godwit_sim conformance_test regions_test relay
                                       fast_s3 godwit_python godwit_python_postgres)
