#include "world/bulkhead.h"

#include <gtest/gtest.h>

#include <atomic>
#include <latch>
#include <map>

#include "support/run_task.h"
#include "support/sim/sim_world.h"
#include "world/real/real_world.h"
#include "world/signal.h"

namespace godwit {
namespace {

using namespace std::chrono_literals;

/// A disk on which jobs hang until the test repairs the disk.
class BulkheadTest : public testing::Test {
 protected:
  ~BulkheadTest() override { world_.run(repair()); }

  asio::awaitable<void> repair() {
    if (!std::exchange(is_repaired_, true)) repaired_.count_down();
    co_await threads_.join();
  }

  /// Starts a write of `name` that hangs, and waits until the write is abandoned.
  Task<void> hang(std::string name) {
    auto work = [this]() -> Result<void> {
      repaired_.wait();
      ++late_writes_;
      return {};
    };
    const Context brief = context_.with_timeout(1ms);
    BlockingCall call{Traffic::writes, {std::move(name)}, Outcome::unknown};
    co_return co_await threads_.run(brief, std::move(call), work);
  }

  asio::awaitable<void> hang_every_write_thread() {
    std::vector<Result<void>> results(Bulkhead::kWriteThreads);
    TaskGroup writes(world_.executor());
    for (Result<void>& result : results) writes.spawn(store_result(hang(std::string()), result));
    co_await writes.join();
  }

  /// Runs a job that returns the number of late writes that have landed.
  Task<int> count(const Bulkhead& threads, BlockingCall call, Duration timeout = 1h) {
    const Context bounded = context_.with_timeout(timeout);
    auto work = [this]() -> Result<int> { return late_writes_.load(); };
    co_return co_await threads.run(bounded, std::move(call), work);
  }

  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world_, std::move(task));
  }

  std::latch repaired_{1};
  bool is_repaired_ = false;
  std::atomic<int> late_writes_ = 0;
  RealWorld world_{{.blocking_threads = 1}};
  Context context_{world_};
  Bulkhead threads_{world_};
};

TEST_F(BulkheadTest, a_deadline_releases_the_caller_of_a_hung_write) {
  const Error error = run(hang("a")).error();
  EXPECT_EQ(error.code(), Code::timed_out);
  EXPECT_EQ(error.outcome(), Outcome::unknown);
}

TEST_F(BulkheadTest, hung_writes_stall_only_the_writes_of_their_own_store) {
  world_.run(hang_every_write_thread());
  const Error error = run(count(threads_, {Traffic::writes, {}, Outcome::unknown}, 1ms)).error();
  EXPECT_EQ(error.code(), Code::timed_out);
  EXPECT_EQ(error.outcome(), Outcome::not_applied) << "the job never started";
  EXPECT_EQ(run(count(threads_, {Traffic::reads})).value(), 0);
  EXPECT_EQ(run(count(threads_, {Traffic::health_checks})).value(), 0);
  const Bulkhead other(world_);
  EXPECT_EQ(run(count(other, {Traffic::writes})).value(), 0);
  EXPECT_TRUE(run(run_blocking(world_, [] { return Result<void>(); })));
}

TEST_F(BulkheadTest, a_later_job_of_the_same_name_runs_after_the_abandoned_write) {
  ASSERT_FALSE(run(hang("a")));
  EXPECT_EQ(run(count(threads_, {Traffic::writes, {"b"}})).value(), 0);
  EXPECT_EQ(run(count(threads_, {Traffic::writes, {"a"}}, 1ms)).error().code(), Code::timed_out);
  is_repaired_ = true;
  repaired_.count_down();
  Result<int> landed = run(count(threads_, {Traffic::writes, {"a"}}));
  while (!landed) landed = run(count(threads_, {Traffic::writes, {"a"}}));
  EXPECT_EQ(*landed, 1);
}

TEST(Bulkhead, a_cancelled_caller_gets_the_result_from_a_working_disk) {
  SimWorld world(1);
  CancelSource source;
  source.cancel();
  const Context cancelled = Context(world).with_cancel(source.token());
  const Bulkhead threads(world);
  EXPECT_TRUE(test::run_task(world, threads.run(cancelled, {}, [] { return Result<void>(); })));
}

/// Callers that each hold a slot of a queue for 200 ms.
struct Crowd {
  asio::awaitable<void> call(OnOverload overload) {
    const Result<void> entered = co_await queue.enter(context, overload);
    if (!entered) {
      EXPECT_EQ(entered.error().code(), Code::throttled);
      ++refused_after[world.mono_now() - start];
      co_return;
    }
    (co_await context.sleep(200ms)).value();
    queue.leave();
  }
  asio::awaitable<void> arrive(std::size_t count, OnOverload overload) {
    TaskGroup callers(world.executor());
    for (std::size_t i = 0; i < count; ++i) callers.spawn(call(overload));
    co_await callers.join();
  }

  SimWorld world{1};
  Context context{world};
  MonoTime start = world.mono_now();
  AdmissionQueue queue{16};
  std::map<Duration, std::size_t> refused_after;
};

TEST(AdmissionQueue, sheds_the_excess_of_a_long_queue_after_the_maximum_delay) {
  Crowd crowd;
  ASSERT_TRUE(crowd.world.run(crowd.arrive(1000, OnOverload::shed)));
  ASSERT_EQ(crowd.refused_after.size(), 1);
  // Eight rounds of 16 callers have started by then.
  EXPECT_EQ(crowd.refused_after[AdmissionQueue::kMaxDelay],
            1000 - 8 * 16 - AdmissionQueue::kMinOverload);
}

TEST(AdmissionQueue, refuses_neither_a_short_queue_nor_callers_that_must_wait) {
  Crowd crowd;
  crowd.queue.set_limit(1);
  ASSERT_TRUE(crowd.world.run(crowd.arrive(100, OnOverload::shed)));
  ASSERT_TRUE(crowd.world.run(crowd.arrive(1000, OnOverload::wait)));
  EXPECT_TRUE(crowd.refused_after.empty());
  EXPECT_EQ(crowd.queue.admitted(), 0);
}

}  // namespace
}  // namespace godwit
