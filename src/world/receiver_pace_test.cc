#include "world/receiver_pace.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "support/run_task.h"
#include "support/sim/sim_world.h"
#include "world/window.h"

namespace godwit {
namespace {

using namespace std::chrono_literals;

/// Sends events to a webhook whose workers finish every request, even after its timeout.
class ReceiverPaceTest : public testing::Test {
 protected:
  Task<void> serve(const Context& attempt) {
    ++calls_;
    MonoTime& busy_until = *std::ranges::min_element(workers_);
    busy_until = std::max(busy_until, world_.mono_now()) + work_;
    ConditionVariable never;
    co_return co_await never.wait(attempt, busy_until);
  }
  Task<void> deliver_one() {
    const ReceiverPace::Request request = [this](const Context& attempt) { return serve(attempt); };
    while (!co_await pace_.send(context_, request)) GODWIT_CO_CHECK(co_await context_.sleep(1s));
    co_return Result<void>();
  }
  /// Returns the time until the webhook has confirmed `count` events.
  Duration deliver(std::size_t count) {
    calls_ = 0;
    const MonoTime begun = world_.mono_now();
    Window window(world_);
    EXPECT_TRUE(test::run_task(
        world_, window.for_each(count, [this](std::size_t) { return deliver_one(); })));
    return world_.mono_now() - begun;
  }

  SimWorld world_{1};
  Context context_ = Context(world_).with_timeout(1h);
  ReceiverPace pace_;
  std::vector<MonoTime> workers_{MonoTime()};
  Duration work_ = 2s;
  int calls_ = 0;
};

TEST_F(ReceiverPaceTest, a_single_worker_gets_each_event_once) {
  EXPECT_LT(deliver(24), 50s);
  EXPECT_EQ(calls_, 24);
}

TEST_F(ReceiverPaceTest, the_timeout_grows_until_a_slow_worker_can_respond) {
  work_ = 25s;
  deliver(24);
  EXPECT_LE(calls_, 24 + 3);
}

TEST_F(ReceiverPaceTest, a_worker_that_becomes_slow_gets_one_burst_of_duplicates) {
  work_ = 10ms;
  deliver(100);
  work_ = 3s;
  deliver(100);
  EXPECT_LE(calls_, 100 + 20);
}

TEST_F(ReceiverPaceTest, many_slow_workers_are_used_concurrently) {
  workers_.resize(64);
  work_ = 4s;
  EXPECT_LT(deliver(200), 100s);
  EXPECT_EQ(calls_, 200);
}

}  // namespace
}  // namespace godwit
