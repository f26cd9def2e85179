godwit_add_library(repair
  SOURCES copy_back.cc jobs.cc locations.cc replay.cc restore.cc review.cc sync.cc verify.cc
  DEPS group objects
  TESTS direct_writers_test.cc epoch_order_test.cc external_changes_test.cc merged_values_test.cc
        odd_keys_test.cc replay_test.cc restore_test.cc review_test.cc targets_test.cc
  TEST_DEPS primary store_file store_memory store_layers)
