godwit_add_library(version
  SOURCES builtin_mergers.cc hybrid_clock.cc json_merger.cc json_text.cc merge.cc
          version.cc
  DEPS base world
  LINK nlohmann_json::nlohmann_json
  TESTS merge_test.cc version_test.cc)
