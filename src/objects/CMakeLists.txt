godwit_add_library(objects
  SOURCES buckets.cc config.cc listing.cc s3_error.cc
  DEPS base world store transfer group
  TESTS listing_test.cc
  TEST_DEPS store_layers store_memory)
