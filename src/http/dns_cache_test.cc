#include "http/dns_cache.h"

#include <gtest/gtest.h>

#include <atomic>

#include "support/run_task.h"
#include "world/real/real_world.h"

namespace godwit::http {
namespace {

/// Each test has its own host name, because all caches of the process share the known addresses.
class DnsCacheTest : public testing::Test {
 protected:
  /// Returns the first address, or the error's message.
  std::string look_up(DnsCache& cache) {
    const auto found = test::run_task(world_, cache.look_up(context_, host_));
    return found ? found->at(0).to_string() : found.error().message();
  }
  /// Asks a new cache, whose resolver returns `address`, or fails if `address` is empty.
  std::string look_up_once(const std::string& address) {
    const auto resolve = [&address](const std::string&) -> Result<Addresses> {
      if (address.empty()) return fail(Code::unavailable, "no DNS");
      return Addresses{asio::ip::make_address(address)};
    };
    DnsCache cache(world_, {.max_wait = std::chrono::hours(1), .resolve = resolve});
    std::string found = look_up(cache);
    close(cache);
    return found;
  }
  void close(DnsCache& cache) { EXPECT_TRUE(test::run_task(world_, closed(cache))); }

  static Task<void> closed(DnsCache& cache) {
    co_await cache.close();
    co_return Result<void>();
  }

  RealWorld world_;
  Context context_{world_};
  std::string host_ = std::to_string(world_.random()) + ".test";
};

TEST_F(DnsCacheTest, follows_a_changed_address_and_keeps_it_when_lookups_fail) {
  EXPECT_EQ(look_up_once(""), "no DNS");
  EXPECT_EQ(look_up_once("10.0.0.1"), "10.0.0.1");
  EXPECT_EQ(look_up_once("10.0.0.2"), "10.0.0.2");
  EXPECT_EQ(look_up_once(""), "10.0.0.2");
}

TEST_F(DnsCacheTest, a_silent_resolver_blocks_one_thread_and_no_caller) {
  ASSERT_EQ(look_up_once("10.0.0.1"), "10.0.0.1");
  std::atomic<int> lookups = 0;
  std::atomic<bool> is_released = false;
  const auto hang = [&](const std::string&) -> Result<Addresses> {
    ++lookups;
    is_released.wait(false);
    return fail(Code::unavailable, "no DNS");
  };
  DnsCache cache(world_,
                 {.max_age = {}, .max_wait = std::chrono::milliseconds(1), .resolve = hang});
  const auto look_up_often = [&]() -> Task<void> {
    for (int i = 0; i < 24; ++i) {
      const Result<Addresses> found = co_await cache.look_up(context_, host_);
      EXPECT_EQ(found.value_or(Addresses()), Addresses{asio::ip::make_address("10.0.0.1")});
    }
    is_released = true;
    is_released.notify_all();
    co_return Result<void>();
  };
  EXPECT_TRUE(test::run_task(world_, look_up_often()));
  close(cache);
  EXPECT_EQ(lookups, 1);
}

}  // namespace
}  // namespace godwit::http
