godwit_add_library(store
  SOURCES apart.cc disk_reserve.cc driver.cc etag.cc objects.cc packed_metadata.cc permissions.cc receive.cc registry.cc spec.cc store.cc
          shard.cc
  DEPS base world
  TESTS disk_reserve_test.cc store_test.cc)
add_subdirectory(layers)
add_subdirectory(memory)
add_subdirectory(escaping)
add_subdirectory(file)
add_subdirectory(rocksdb)
add_subdirectory(s3)
add_subdirectory(azure)
add_subdirectory(postgres)
add_subdirectory(schemes)
add_subdirectory(coding)
