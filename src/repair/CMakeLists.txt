godwit_add_library(repair
  SOURCES comparison.cc jobs.cc sync.cc versions.cc
  DEPS group
  TESTS external_changes_test.cc refusals_test.cc targets_test.cc versions_test.cc
  TEST_DEPS primary store_file store_memory store_layers)
