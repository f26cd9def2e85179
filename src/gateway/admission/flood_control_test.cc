#include "gateway/admission/flood_control.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "support/run_task.h"
#include "support/sim/sim_world.h"
#include "world/signal.h"

namespace godwit::gateway {
namespace {

using namespace std::chrono_literals;

/// One key keeps 100 requests in progress at a store that has one queue.
class FloodControlTest : public testing::Test {
 protected:
  /// Returns the duration of a request.
  Task<Duration> request(std::string key, Duration client_delay = {}) {
    const MonoTime begun = world_.mono_now();
    FloodControl::Ticket ticket(control_, key);
    if (ticket.may_be_flooding()) GODWIT_CO_CHECK(co_await ticket.wait_for_turn("put", {}));
    busy_until_ = std::max(busy_until_, world_.mono_now()) + work_;
    GODWIT_CO_CHECK(
        co_await context_.sleep(busy_until_ - world_.mono_now() + distance_ + client_delay));
    co_return world_.mono_now() - begun;
  }
  asio::awaitable<void> flood(Duration client_delay) {
    while (!is_over_) {
      const Result<Duration> took = co_await request("flood", client_delay);
      EXPECT_TRUE(took);
      if (!is_over_ && client_delay == Duration()) flood_latency_ = took.value_or(Duration());
    }
  }
  /// Returns the duration of another key's last request during the flood.
  Task<Duration> compete() {
    TaskGroup clients(world_.executor());
    for (int i = 0; i < 100; ++i) clients.spawn(flood(i < slow_clients_ ? 700ms : 0ms));
    Result<Duration> took;
    for (int i = 0; i < 4; ++i) {
      if (!co_await context_.sleep(500ms)) break;
      took = co_await request("other");
    }
    is_over_ = true;
    co_await clients.join();
    co_return took;
  }

  SimWorld world_{1};
  Context context_{world_};
  FloodControl control_{world_};
  Duration work_{};
  Duration distance_{};
  int slow_clients_ = 0;
  MonoTime busy_until_{};
  Duration flood_latency_{};
  bool is_over_ = false;
};

TEST_F(FloodControlTest, a_flood_waits_in_its_own_queue_and_keeps_the_store_busy) {
  work_ = 2ms;
  EXPECT_LE(test::run_task(world_, compete()).value(), 5 * work_);
  EXPECT_LE(flood_latency_, 110 * work_);
}

TEST_F(FloodControlTest, a_distant_store_is_no_reason_to_wait) {
  distance_ = 50ms;
  ASSERT_TRUE(test::run_task(world_, compete()));
  EXPECT_LT(flood_latency_, 55ms);
}

TEST_F(FloodControlTest, slow_clients_do_not_block_the_other_clients_of_their_key) {
  distance_ = 20ms;
  slow_clients_ = 80;
  ASSERT_TRUE(test::run_task(world_, compete()));
  EXPECT_LT(flood_latency_, 200ms);
}

}  // namespace
}  // namespace godwit::gateway
