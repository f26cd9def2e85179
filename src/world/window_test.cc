#include "world/window.h"

#include <gtest/gtest.h>

#include "support/run_task.h"
#include "support/sim/sim_world.h"
#include "world/admission_queue.h"

namespace godwit {
namespace {

using namespace std::chrono_literals;

/// Sends requests through a window to a service with a limited number of threads.
class WindowTest : public testing::Test {
 protected:
  Task<void> request() {
    peak_ = std::max(peak_, ++in_flight_);
    const bool is_refused = in_flight_ > max_accepted_;
    GODWIT_CO_CHECK(co_await threads_.enter(context_));
    GODWIT_CO_CHECK(co_await context_.sleep(is_refused ? latency_ / 10 : latency_));
    threads_.leave();
    --in_flight_;
    if (is_refused) co_return fail(Code::throttled, "slow down");
    ++succeeded_;
    co_return response_;
  }
  Result<void> send(std::size_t count, Bytes size = 0) {
    peak_ = 0;
    const auto work = [this](std::size_t) { return request(); };
    const auto size_of = [size](std::size_t) { return size; };
    return test::run_task(world_, window_.for_each(count, work, size_of));
  }

  SimWorld world_{1};
  Context context_{world_};
  Window window_{world_};
  AdmissionQueue threads_{10'000};
  Duration latency_ = 100ms;
  Result<void> response_;
  std::size_t in_flight_ = 0;
  std::size_t peak_ = 0;
  std::size_t max_accepted_ = SIZE_MAX;
  std::size_t succeeded_ = 0;
};

TEST_F(WindowTest, doubles_in_each_round_trip_up_to_the_maximum) {
  const MonoTime begun = world_.mono_now();
  ASSERT_TRUE(send(2000));
  EXPECT_EQ(peak_, Window::kMaxSize);
  EXPECT_LE(world_.mono_now() - begun, 9 * latency_);
}

TEST_F(WindowTest, keeps_the_queue_of_a_saturated_service_short) {
  threads_.set_limit(40);
  ASSERT_TRUE(send(1000));
  ASSERT_TRUE(send(500));
  EXPECT_GE(peak_, 40U);
  EXPECT_LE(peak_, 3 * 40U);  // the window swings around 60
}

TEST_F(WindowTest, grows_again_after_the_link_has_become_slower) {
  ASSERT_TRUE(send(100));
  latency_ = 1s;
  ASSERT_TRUE(send(1000));
  EXPECT_GE(peak_, 256U);
}

TEST_F(WindowTest, a_queue_that_nears_the_timeouts_shrinks_the_window_below_its_usual_size) {
  Window copies(world_, 64);
  const auto work = [this](std::size_t) { return request(); };
  threads_.set_limit(1);
  latency_ = 1500ms;  // the last of 64 requests would wait for 96 seconds
  ASSERT_TRUE(test::run_task(world_, copies.for_each(100, work)));
  peak_ = 0;
  ASSERT_TRUE(test::run_task(world_, copies.for_each(100, work)));
  EXPECT_LE(peak_ * latency_, 30s);
  threads_.set_limit(10'000);
  ASSERT_TRUE(test::run_task(world_, copies.for_each(200, work)));
  EXPECT_GE(peak_, 64U);
}

TEST_F(WindowTest, does_not_grow_without_enough_work) {
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(send(10));
  EXPECT_EQ(window_.size(), Window::kMinSize);
}

TEST_F(WindowTest, the_memory_budget_limits_large_objects) {
  ASSERT_TRUE(send(300));
  ASSERT_TRUE(send(200, 100 * kMiB));
  EXPECT_EQ(peak_, Window::kBudget / Window::kMaxBuffer);
}

TEST_F(WindowTest, an_error_ends_the_calls) {
  response_ = fail(Code::unavailable, "down");
  const MonoTime begun = world_.mono_now();
  EXPECT_FALSE(send(1000));
  EXPECT_EQ(world_.mono_now() - begun, latency_);
  EXPECT_EQ(in_flight_, 0U);
}

TEST_F(WindowTest, calls_that_only_a_large_window_got_refused_are_repeated) {
  ASSERT_TRUE(send(300));
  max_accepted_ = 50;
  succeeded_ = 0;
  ASSERT_TRUE(send(500));
  EXPECT_EQ(succeeded_, 500U);
  max_accepted_ = 0;
  EXPECT_FALSE(send(500));
}

}  // namespace
}  // namespace godwit
