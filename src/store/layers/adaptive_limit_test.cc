#include "store/layers/adaptive_limit.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>

#include "store/layers/around.h"
#include "store/memory/memory_store.h"
#include "support/sim/sim_world.h"
#include "world/signal.h"

namespace godwit {
namespace {

using namespace std::chrono_literals;

/// A service that accepts `rate` requests per second, with a token bucket or a sliding window.
class RateLimitedService final : public Around {
 public:
  using Around::Around;

  double rate = 40;
  bool has_sliding_window = false;
  std::string prefix;  ///< other keys have no limit
  Duration latency{};
  std::size_t accepted = 0;
  std::size_t refused = 0;

 protected:
  Task<Context> before(const Context& context, StoreCall call) override {
    if (!call.key.starts_with(prefix)) co_return context;
    const MonoTime now = context.world().mono_now();
    const std::chrono::duration<double> idle = now - std::exchange(last_, now);
    tokens_ = std::min(rate, tokens_ + rate * idle.count());
    while (!window_.empty() && now - window_.front() >= 1s) window_.pop_front();
    const bool is_accepted =
        has_sliding_window ? static_cast<double>(window_.size()) < rate : tokens_ >= 1;
    if (is_accepted) tokens_ -= 1;
    if (is_accepted) window_.push_back(now);
    ++(is_accepted ? accepted : refused);
    GODWIT_CO_CHECK(co_await context.sleep(latency));
    if (!is_accepted) co_return fail(Code::throttled, "SlowDown");
    co_return context;
  }

 private:
  double tokens_ = 0;
  std::deque<MonoTime> window_;
  MonoTime last_{};
};

class AdaptiveLimitTest : public testing::TestWithParam<int> {
 protected:
  AdaptiveLimitTest() {
    auto service = std::make_unique<RateLimitedService>(make_memory_store(world_, "m"));
    service_ = service.get();
    service_->latency = std::chrono::milliseconds(GetParam());
    store_ = with_adaptive_limit(std::move(service));
  }

  asio::awaitable<void> work_until(MonoTime end) {
    while (world_.mono_now() < end) {
      const std::string key = has_folders_ ? std::to_string(world_.random()) + "/key" : "key";
      const std::string path = service_->prefix + key;
      EXPECT_FALSE(co_await store_->head(context_, path));
    }
  }
  asio::awaitable<void> load(Duration duration) {
    service_->accepted = service_->refused = 0;
    TaskGroup workers(world_.executor());
    for (int i = 0; i < 64; ++i) workers.spawn(work_until(world_.mono_now() + duration));
    co_await workers.join();
  }
  /// Returns the requests per second that the service accepts from 64 workers.
  double accepted_rate(Duration duration) {
    const MonoTime start = world_.mono_now();
    EXPECT_TRUE(world_.run(load(duration)));
    const std::chrono::duration<double> elapsed = world_.mono_now() - start;
    return static_cast<double>(service_->accepted) / elapsed.count();
  }

  SimWorld world_{1};
  Context context_{world_};
  bool has_folders_ = false;  ///< each call names a new folder
  RateLimitedService* service_ = nullptr;
  std::unique_ptr<Store> store_;
};

TEST_P(AdaptiveLimitTest, uses_most_of_the_permitted_rate_with_few_refusals) {
  EXPECT_GT(accepted_rate(10s), 0) << "the limit settles";
  EXPECT_GT(accepted_rate(120s), 0.8 * service_->rate);
  EXPECT_LT(service_->refused, service_->accepted / 10);
}

TEST_P(AdaptiveLimitTest, a_series_of_refusals_does_not_waste_the_permitted_rate) {
  service_->has_sliding_window = true;
  EXPECT_GT(accepted_rate(10s), 0.8 * service_->rate);
  EXPECT_GT(accepted_rate(120s), 0.8 * service_->rate);
  EXPECT_LT(service_->refused, service_->accepted / 10);
}

TEST_P(AdaptiveLimitTest, recovers_after_the_service_has_refused_everything) {
  service_->rate = 0;
  EXPECT_EQ(accepted_rate(30s), 0);
  service_->rate = 1e9;
  EXPECT_GT(accepted_rate(10s), 100);
}

TEST_P(AdaptiveLimitTest, a_limit_of_the_whole_service_is_found_although_no_folder_repeats) {
  has_folders_ = true;
  EXPECT_GT(accepted_rate(10s), 0) << "the limit settles";
  EXPECT_GT(accepted_rate(60s), 0.8 * service_->rate);
  EXPECT_LT(service_->refused, service_->accepted / 10);
}

TEST_P(AdaptiveLimitTest, a_throttled_prefix_does_not_limit_other_keys) {
  has_folders_ = true;
  service_->prefix = "logs/";
  service_->rate = 0;
  EXPECT_EQ(accepted_rate(10s), 0);
  service_->prefix = "orders/";
  service_->rate = 1e9;
  service_->latency = 1s;
  EXPECT_GT(accepted_rate(1s), 60) << "all 64 calls start at once";
}

INSTANTIATE_TEST_SUITE_P(LatencyInMilliseconds, AdaptiveLimitTest, testing::Values(5, 100));

}  // namespace
}  // namespace godwit
