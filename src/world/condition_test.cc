#include "world/condition.h"

#include <gtest/gtest.h>

#include "support/run_task.h"
#include "support/sim/sim_world.h"
#include "world/signal.h"

namespace godwit {
namespace {

using std::chrono::seconds;

class ConditionTest : public testing::Test {
 protected:
  /// Increments `count_` and notifies the waiters, once a second, `times` times.
  asio::awaitable<void> count_up(int times) {
    for (int i = 0; i < times; ++i) {
      EXPECT_TRUE(co_await Context(world_).sleep(seconds(1)));
      ++count_;
      condition_.notify_all();
    }
  }

  /// Returns how long the wait for a count of 2 took while `count_up` ran.
  Task<Duration> wait_for_two(Context context, int times) {
    TaskGroup counter(world_.executor());
    counter.spawn(count_up(times));
    const Result<void> met =
        co_await condition_.wait_until(context, [this] { return count_ == 2; });
    const Duration waited = world_.mono_now().time_since_epoch();
    co_await counter.join();
    GODWIT_CO_CHECK(met);
    co_return waited;
  }

  SimWorld world_{1};
  ConditionVariable condition_;
  int count_ = 0;
};

TEST_F(ConditionTest, a_waiter_resumes_as_soon_as_the_predicate_holds) {
  EXPECT_EQ(test::run_task(world_, wait_for_two(Context(world_), 3)).value(), seconds(2));
}

TEST_F(ConditionTest, a_wait_fails_at_the_deadline) {
  const Context context = Context(world_).with_timeout(seconds(5));
  EXPECT_EQ(test::run_task(world_, wait_for_two(context, 1)).error().code(), Code::timed_out);
}

TEST_F(ConditionTest, a_wait_fails_if_it_is_cancelled) {
  CancelSource source;
  source.cancel();
  const Context context = Context(world_).with_cancel(source.token());
  EXPECT_EQ(test::run_task(world_, wait_for_two(context, 1)).error().code(), Code::cancelled);
}

TEST_F(ConditionTest, a_wait_without_a_notification_succeeds_at_its_latest_time) {
  const Context context(world_);
  EXPECT_TRUE(test::run_task(world_, condition_.wait(context, MonoTime(seconds(3)))));
  EXPECT_EQ(world_.mono_now(), MonoTime(seconds(3)));
}

}  // namespace
}  // namespace godwit
