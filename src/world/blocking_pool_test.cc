#include "world/real/blocking_pool.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <latch>
#include <set>
#include <thread>
#include <vector>

#include "support/eventually.h"

namespace godwit {
namespace {

void until_all_rest(BlockingPool& pool) {
  ASSERT_TRUE(test::eventually([&] { return pool.idle_threads() >= pool.threads(); }));
}

std::thread::id done_by(BlockingPool& pool) {
  std::thread::id who;
  std::latch done(1);
  pool.post([&] {
    who = std::this_thread::get_id();
    done.count_down();
  });
  done.wait();
  until_all_rest(pool);
  return who;
}

/// Runs `count` tasks concurrently. Each task waits until all have started.
void crowd(BlockingPool& pool, std::ptrdiff_t count) {
  std::latch all(count);
  std::latch done(count);
  for (std::ptrdiff_t i = 0; i < count; ++i) {
    pool.post([&] {
      all.arrive_and_wait();
      done.count_down();
    });
  }
  done.wait();
  until_all_rest(pool);
}

TEST(BlockingPool, sequential_tasks_use_one_thread_even_after_a_burst) {
  BlockingPool pool(4);
  until_all_rest(pool);
  std::set<std::thread::id> before;
  for (int i = 0; i < 5; ++i) before.insert(done_by(pool));
  EXPECT_EQ(before.size(), 1U);
  EXPECT_EQ(pool.threads(), 1U);
  crowd(pool, 4);
  EXPECT_EQ(pool.threads(), 4U);
  std::set<std::thread::id> after;
  for (int i = 0; i < 5; ++i) after.insert(done_by(pool));
  EXPECT_EQ(after.size(), 1U);
}

TEST(BlockingPool, every_task_of_a_burst_starts_while_the_earlier_tasks_hang) {
  BlockingPool pool(16);
  for (int burst = 0; burst < 20; ++burst) {
    const auto all_started = std::make_shared<std::latch>(16);
    for (int i = 0; i < 16; ++i) pool.post([all_started] { all_started->arrive_and_wait(); });
    all_started->wait();
  }
}

TEST(BlockingPool, tasks_queue_in_order_when_all_threads_are_busy) {
  std::vector<int> order;
  std::latch go(1);
  {
    BlockingPool pool(1);
    pool.post([&] { go.wait(); });
    for (int i = 0; i < 100; ++i) pool.post([&order, i] { order.push_back(i); });
    EXPECT_EQ(pool.threads(), 1U);
    go.count_down();
  }
  // The destructor ran the queued tasks.
  ASSERT_EQ(order.size(), 100U);
  EXPECT_TRUE(std::ranges::is_sorted(order));
}

TEST(BlockingPool, a_task_may_post_another_during_shutdown) {
  int done = 0;
  {
    BlockingPool pool(2);
    pool.post([&] { pool.post([&] { ++done; }); });
  }
  EXPECT_EQ(done, 1);
}

}  // namespace
}  // namespace godwit
