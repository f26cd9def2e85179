godwit_add_library(store_layers
  SOURCES adaptive_limit.cc around.cc deadline.cc layers.cc metrics.cc retry.cc traced.cc throttle.cc
          etag_fence.cc shard_view.cc
  DEPS base world store
  TESTS adaptive_limit_test.cc layers_test.cc shard_view_test.cc
  TEST_DEPS store_memory)
