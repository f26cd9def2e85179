#include "service/rate_limit.h"

#include <gtest/gtest.h>

#include "support/service_fixture.h"

namespace godwit::service {
namespace {

using namespace std::chrono_literals;

constexpr MonoTime kFirstCall = MonoTime(1h);

TEST(RateLimit, lets_a_burst_pass_then_as_many_as_the_rate_says) {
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

TEST(RateLimit, callers_do_not_spend_what_is_anothers) {
  RateLimit limit({.per_second = 1, .burst = 1});
  EXPECT_FALSE(limit.take("a", kFirstCall));
  EXPECT_TRUE(limit.take("a", kFirstCall));
  EXPECT_FALSE(limit.take("b", kFirstCall));
}

TEST(RateLimit, none_lets_all_pass_and_remembers_nobody) {
  RateLimit limit({});
  for (int i = 0; i < 1000; ++i) EXPECT_FALSE(limit.take("a", kFirstCall));
  EXPECT_EQ(limit.callers(), 0U);
}

TEST(RateLimit, ever_new_callers_take_no_more_than_its_memory) {
  RateLimit limit({.per_second = 1, .burst = 1});
  for (std::size_t i = 0; i < RateLimit::kMostCallers; ++i) {
    EXPECT_FALSE(limit.take(std::to_string(i), kFirstCall));
  }
  EXPECT_FALSE(limit.take("one more", kFirstCall)) << "taken from the shared overflow bucket";
  EXPECT_TRUE(limit.take("yet another", kFirstCall));
  EXPECT_LE(limit.callers(), RateLimit::kMostCallers + 1);
  EXPECT_FALSE(limit.take("yet another", kFirstCall + 1min));
  EXPECT_LE(limit.callers(), 2U) << "idle callers are evicted";
}

class RateLimitOfService : public ServiceTest {};

TEST_F(RateLimitOfService, too_many_calls_are_refused_until_it_is_time_again) {
  api = "rate_limit = 2\nrate_burst = 4\n";
  open();
  const std::string path = "/api/v1/groups/g";
  Answered got;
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

TEST_F(RateLimitOfService, each_token_has_its_own_and_a_reload_changes_it) {
  api = "read_token = \"look\"\noperate_token = \"act\"\nrate_limit = 1\nrate_burst = 1\n";
  open();
  const std::string path = "/api/v1/role";
  token = "look";
  Answered got;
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
  Answered got{.status = 401};
  for (int i = 0; i < 1000 && got.status == 401; ++i) got = ask("GET", "/api/v1/role");
  EXPECT_EQ(got.status, 429U);
  token = "act";
  EXPECT_EQ(ask("GET", "/api/v1/role").status, 200U) << "a valid token is still accepted";
}

}  // namespace
}  // namespace godwit::service
