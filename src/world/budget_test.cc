#include "world/budget.h"

#include <gtest/gtest.h>

#include "support/run_task.h"
#include "world/signal.h"
#include "world/sim/sim_world.h"

namespace godwit {
namespace {

class BudgetTest : public testing::Test {
 protected:
  asio::awaitable<void> hold_everything(Duration duration) {
    const auto share = budget_.take_now(1, 1);
    EXPECT_TRUE(co_await Context(world_).sleep(duration));
  }

  /// Returns how long `take` waited while another task held the whole budget for `duration`.
  Task<Duration> take_after(Duration duration) {
    TaskGroup holder(world_.executor());
    holder.spawn(hold_everything(duration));
    const auto share = co_await budget_.take(world_, 1, 1);
    const Duration waited = world_.mono_now().time_since_epoch();
    co_await holder.join();
    if (!share) co_return fail(Error(share.error()));
    co_return waited;
  }

  SimWorld world_{1};
  Budget budget_;
};

TEST_F(BudgetTest, a_waiter_resumes_when_a_share_is_released) {
  const Duration held = std::chrono::milliseconds(3);
  EXPECT_EQ(test::run_task(world_, take_after(held)).value(), held);
}

TEST_F(BudgetTest, a_waiter_is_throttled_after_the_maximum_wait) {
  EXPECT_EQ(test::run_task(world_, take_after(2 * kMaxAdmissionWait)).error().code(),
            Code::throttled);
}

}  // namespace
}  // namespace godwit
