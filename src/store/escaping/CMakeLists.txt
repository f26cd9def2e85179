godwit_add_library(store_escaping
  SOURCES escaped_name.cc escaping_store.cc key_mapper.cc merged_listing.cc overflow.cc placement.cc
  DEPS store store_layers
  TESTS escaping_test.cc overflow_test.cc placement_test.cc
  TEST_DEPS store_memory)
