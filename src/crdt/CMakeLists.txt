godwit_add_library(crdt
  SOURCES builtin_mergers.cc json_merger.cc json_text.cc merge.cc
  DEPS base world clock
  LINK nlohmann_json::nlohmann_json
  TESTS merge_test.cc)
