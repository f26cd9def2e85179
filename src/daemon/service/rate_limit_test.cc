#include <gtest/gtest.h>

#include "support/service_fixture.h"

namespace godwit::daemon {
namespace {

class RateLimitOfService : public ServiceTest {};

TEST_F(RateLimitOfService, excess_calls_are_refused_until_the_budget_refills) {
  api = "rate_limit = 2\n";
  open_until_ready();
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
  api =
      "read_token = \"the-reading-token\"\noperate_token = \"the-operate-token\"\nrate_limit = "
      "1\n";
  open();
  const std::string path = "/api/v1/role";
  token = "the-reading-token";
  Response got;
  ASSERT_TRUE(test::eventually(world_, [&] {
    got = ask("GET", path);
    return got.status == 429;
  }));
  token = "the-operate-token";
  EXPECT_EQ(ask("GET", path).status, 200U);
  api = "read_token = \"the-reading-token\"\noperate_token = \"the-operate-token\"\n";
  ASSERT_TRUE(
      test::eventually(world_, [&] { return ask("POST", "/api/v1/reload").status == 200; }));
  for (int i = 0; i < 20; ++i) EXPECT_EQ(ask("GET", path).status, 200U);
}

}  // namespace
}  // namespace godwit::daemon
