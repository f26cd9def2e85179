godwit_add_gtest(conformance_test
  SOURCES conformance/cancel_test.cc conformance/conditions_test.cc conformance/copy_test.cc
          conformance/deviations.cc conformance/fixture.cc conformance/list_level_test.cc
          conformance/list_test.cc conformance/lost_answer_test.cc conformance/metadata_test.cc
          conformance/multipart_test.cc conformance/names_test.cc conformance/read_test.cc
          conformance/stores.cc conformance/write_test.cc
  DEPS store_coding store_layers store_memory store_file store_rocksdb store_s3 store_postgres
       store_azure)
# The file stores mostly wait for fsync, so a separate entry runs them in parallel to the rest.
add_test(NAME conformance COMMAND conformance_test --gtest_filter=Local*-*file)
add_test(NAME conformance_files COMMAND conformance_test --gtest_filter=Local*file)

godwit_add_test(coded_sync_test SOURCES coded_sync_test.cc DEPS transfer store_coding store_memory)
godwit_add_test(directories_test SOURCES directories_test.cc disks_test.cc
                DEPS transfer store_file store_memory store_layers)

godwit_add_program(rocksdb_kill SOURCES rocksdb_kill.cc DEPS store_rocksdb)
add_test(NAME rocksdb_kill COMMAND rocksdb_kill)
add_dependencies(threaded_tests conformance_test rocksdb_kill)

# These programs need servers. test_servers.py starts the servers and runs the programs.
godwit_add_gtest(coordinators_test SOURCES coordinators_test.cc DEPS coordination store_s3)
godwit_add_gtest(regions_test SOURCES regions_test.cc DEPS library)
godwit_add_gtest(postgres_database_test SOURCES postgres_database_test.cc DEPS kv_postgres)
