#include "world/key_locks.h"

#include <gtest/gtest.h>

#include "support/run_task.h"
#include "world/real/real_world.h"
#include "world/signal.h"

namespace godwit {
namespace {

const std::string kKey = "k";

asio::awaitable<void> take(Context context, KeyLocks& locks, char name, std::string& order) {
  const auto held = co_await locks.acquire(context, kKey);
  order += held ? name : '-';
}

Task<std::string> take_in_turn(Context context) {
  KeyLocks locks(context.world());
  TaskGroup others(context.world().executor());
  std::string order;
  {
    GODWIT_CO_TRY(const auto held, co_await locks.acquire(context, kKey));
    others.spawn(take(context, locks, 'a', order));
    others.spawn(take(context, locks, 'b', order));
  }
  // The key is unlocked, but the waiter has not resumed yet.
  others.spawn(take(context, locks, 'c', order));
  co_await others.join();
  if (locks.held(kKey)) order += '!';
  co_return order;
}

TEST(KeyLocks, waiters_are_served_in_order) {
  RealWorld world;
  const Context context(world);
  EXPECT_EQ(test::run_task(world, take_in_turn(context)).value(), "abc");
}

Task<std::string> give_up(Context context) {
  KeyLocks locks(context.world());
  std::string order;
  {
    GODWIT_CO_TRY(const auto held, co_await locks.acquire(context, kKey));
    const Context hurried = context.with_timeout(std::chrono::milliseconds(1));
    co_await take(hurried, locks, 'a', order);
  }
  co_await take(context, locks, 'b', order);
  if (locks.held(kKey)) order += '!';
  co_return order;
}

TEST(KeyLocks, a_wait_ends_at_the_context_deadline) {
  RealWorld world;
  const Context context(world);
  EXPECT_EQ(test::run_task(world, give_up(context)).value(), "-b");
}

}  // namespace
}  // namespace godwit
