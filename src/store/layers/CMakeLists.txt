godwit_add_library(store_layers
  SOURCES around.cc chaos.cc deadline.cc layers.cc metrics.cc retry.cc slow_calls.cc throttle.cc
  DEPS base world store
  TESTS layers_test.cc
  TEST_DEPS store_memory)
