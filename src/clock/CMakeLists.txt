godwit_add_library(clock
  SOURCES hybrid_clock.cc version.cc
  DEPS base world
  TESTS version_test.cc)
