#include "world/progress.h"

#include <gtest/gtest.h>

#include <optional>

#include "support/run_task.h"
#include "support/sim/sim_world.h"
#include "world/context.h"

namespace godwit {
namespace {

using namespace std::chrono_literals;

class ProgressTest : public testing::Test {
 protected:
  void wait(Duration duration) { ASSERT_TRUE(test::run_task(world_, context_.sleep(duration))); }

  SimWorld world_{1};
  Context context_{world_};
  ProgressMeter meter_{world_};
};

TEST_F(ProgressTest, new_calls_that_fill_buffers_do_not_hide_a_hung_store) {
  const MeteredCall hung(meter_, {});
  for (int i = 0; i < 5; ++i) {
    wait(1s);
    MeteredCall(meter_, {.sent = kKiB}).advance(kKiB);
    MeteredCall(meter_, {}).succeed();
  }
  EXPECT_GE(meter_.stall(), 5s);
  EXPECT_EQ(meter_.moved(), 0U);
}

TEST_F(ProgressTest, a_copy_within_the_store_does_not_hide_a_hung_upload) {
  const MeteredCall hung(meter_, {.sent = 1});
  wait(5s);
  MeteredCall(meter_, {.copied = kKiB}).succeed();
  EXPECT_GE(meter_.stall(), 5s);
}

TEST_F(ProgressTest, a_queued_call_progresses_with_the_calls_ahead) {
  std::optional<MeteredCall> ahead(std::in_place, meter_, MeteredCall::Load());
  const MeteredCall queued(meter_, {});
  wait(5s);
  ahead->advance(1);
  EXPECT_EQ(meter_.silence(), 0s);
  wait(5s);
  ahead->succeed();
  ahead.reset();
  EXPECT_EQ(meter_.silence(), 0s);
}

TEST_F(ProgressTest, one_stuck_call_does_not_stall_a_store_that_finishes_writes) {
  const MeteredCall stuck(meter_, {});
  wait(5s);
  MeteredCall(meter_, {.sent = 1}).succeed();
  EXPECT_EQ(meter_.stall(), 0s);
}

TEST_F(ProgressTest, an_outage_does_not_count_as_latency) {
  MeteredCall first(meter_, {.sent = 1});
  MeteredCall second(meter_, {.sent = 1});
  wait(1min);
  first.succeed();
  second.succeed();
  EXPECT_EQ(meter_.latency(), 1s);
}

TEST_F(ProgressTest, waiting_for_the_source_is_not_silence) {
  MeteredCall call(meter_, {.sent = 2});
  call.await_source();
  wait(1min);
  EXPECT_EQ(meter_.silence(), 0s);
  call.resume(1);
  wait(5s);
  EXPECT_GE(meter_.silence(), 5s);
}

TEST_F(ProgressTest, a_copy_within_the_store_moves_for_as_long_as_its_size_explains) {
  const MeteredCall copy(meter_, {.copied = 100 * kMiB});
  wait(1min);
  const Bytes before = meter_.moved();
  wait(1s);
  EXPECT_GT(meter_.moved(), before);
  EXPECT_EQ(meter_.stall(), 0s);
  wait(10min);
  EXPECT_EQ(meter_.moved(), 100 * kMiB);
  EXPECT_GE(meter_.stall(), 1min);
}

TEST_F(ProgressTest, a_starved_process_counts_only_the_time_that_it_has_observed) {
  StallTimer timer(world_, 500ms);
  wait(1min);
  EXPECT_EQ(timer.observe(1min), 500ms);
  EXPECT_EQ(timer.observe(0s), 0s);
}

}  // namespace
}  // namespace godwit
