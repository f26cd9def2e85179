#include "daemon/rate_limit.h"

#include <gtest/gtest.h>

#include "support/service_fixture.h"

namespace godwit::daemon {
namespace {

using namespace std::chrono_literals;

constexpr MonoTime kFirstCall = MonoTime(1h);

TEST(RateLimit, allows_a_burst_and_then_the_configured_rate) {
  RateLimit limit({.per_second = 10, .burst = 3});
  for (int i = 0; i < 3; ++i) EXPECT_FALSE(limit.take("a", kFirstCall));
  EXPECT_EQ(limit.take("a", kFirstCall), 100ms);
  EXPECT_EQ(limit.take("a", kFirstCall + 50ms), 50ms);
  EXPECT_FALSE(limit.take("a", kFirstCall + 100ms));
  EXPECT_TRUE(limit.take("a", kFirstCall + 100ms));
  for (int i = 0; i < 3; ++i)
    EXPECT_FALSE(limit.take("a", kFirstCall + 1h)) << "no more than a burst";
  EXPECT_TRUE(limit.take("a", kFirstCall + 1h));
}

TEST(RateLimit, each_caller_has_a_separate_budget) {
  RateLimit limit({.per_second = 1, .burst = 1});
  EXPECT_FALSE(limit.take("a", kFirstCall));
  EXPECT_TRUE(limit.take("a", kFirstCall));
  EXPECT_FALSE(limit.take("b", kFirstCall));
}

TEST(RateLimit, a_zero_rate_allows_all_calls_and_tracks_no_callers) {
  RateLimit limit({});
  for (int i = 0; i < 1000; ++i) EXPECT_FALSE(limit.take("a", kFirstCall));
  EXPECT_EQ(limit.callers(), 0U);
}

TEST(RateLimit, the_number_of_tracked_callers_is_bounded) {
  RateLimit limit({.per_second = 1, .burst = 1});
  for (std::size_t i = 0; i < RateLimit::kMaxCallers; ++i) {
    EXPECT_FALSE(limit.take(std::to_string(i), kFirstCall));
  }
  EXPECT_FALSE(limit.take("one more", kFirstCall)) << "taken from the shared overflow bucket";
  EXPECT_TRUE(limit.take("yet another", kFirstCall));
  EXPECT_LE(limit.callers(), RateLimit::kMaxCallers + 1);
  EXPECT_FALSE(limit.take("yet another", kFirstCall + 1min));
  EXPECT_LE(limit.callers(), 2U) << "idle callers are evicted";
}

class RateLimitOfService : public ServiceTest {};

TEST_F(RateLimitOfService, excess_calls_are_refused_until_the_budget_refills) {
  api = "rate_limit = 2\nrate_burst = 4\n";
  open();
  const std::string path = "/api/v1/groups/g";
  Response got;
  ASSERT_TRUE(test::eventually(world_, [&] {
    got = ask("GET", path);
    return got.status == 429;
  }));
  EXPECT_EQ(got.json()["error"]["code"], "limit_exceeded");
  EXPECT_TRUE(got.json()["error"]["retry"]);
  EXPECT_TRUE(got.json().contains("request_id"));
  EXPECT_EQ(got.headers.find("Retry-After"), "1");
  for (const char* open_to_all : {"/healthz", "/readyz", "/metrics", "/"}) {
    EXPECT_EQ(ask("GET", open_to_all).status, 200U) << open_to_all;
  }
  EXPECT_TRUE(test::eventually(world_, [&] { return ask("GET", path).status == 200; }));
}

TEST_F(RateLimitOfService, each_token_has_its_own_reloadable_limit) {
  api = "read_token = \"look\"\noperate_token = \"act\"\nrate_limit = 1\nrate_burst = 1\n";
  open();
  const std::string path = "/api/v1/role";
  token = "look";
  Response got;
  ASSERT_TRUE(test::eventually(world_, [&] {
    got = ask("GET", path);
    return got.status == 429;
  }));
  token = "act";
  EXPECT_EQ(ask("GET", path).status, 200U);
  api = "read_token = \"look\"\noperate_token = \"act\"\n";
  ASSERT_TRUE(
      test::eventually(world_, [&] { return ask("POST", "/api/v1/reload").status == 200; }));
  for (int i = 0; i < 20; ++i) EXPECT_EQ(ask("GET", path).status, 200U);
}

TEST_F(RateLimitOfService, tokens_cannot_be_guessed_quickly) {
  api = "operate_token = \"act\"\n";
  open();
  token = "guess";
  Response got{.status = 401};
  for (int i = 0; i < 1000 && got.status == 401; ++i) got = ask("GET", "/api/v1/role");
  EXPECT_EQ(got.status, 429U);
  token = "act";
  EXPECT_EQ(ask("GET", "/api/v1/role").status, 200U) << "a valid token is still accepted";
}

}  // namespace
}  // namespace godwit::daemon
