#include "daemon/common/request.h"

#include <gtest/gtest.h>

#include "base/timestamp.h"

namespace godwit::daemon {
namespace {

using Names = std::map<std::string, std::string>;

std::optional<Names> matched(std::string_view pattern, std::string_view path) {
  auto found = match(pattern, path);
  return found ? *found : std::nullopt;
}

TEST(Request, a_path_yields_the_parameters_of_its_pattern) {
  const std::string_view key = "/g/{group}/objects/{key...}";
  EXPECT_EQ(matched(key, "/g/a/objects/x/y%2Fz%20"), (Names{{"group", "a"}, {"key", "x/y/z "}}));
  EXPECT_EQ(matched("/g/{group}", "/g/a"), (Names{{"group", "a"}}));
  EXPECT_EQ(matched("/g/{group}/pause", "/g/a/pause"), (Names{{"group", "a"}}));
  EXPECT_EQ(matched("/g/{group}", "/g/"), std::nullopt);
  EXPECT_EQ(matched("/g/{group}", "/g/a/b"), std::nullopt);
  EXPECT_EQ(matched(key, "/g/a/objects/"), std::nullopt);
  EXPECT_EQ(matched("/g", "/g/"), std::nullopt);
  EXPECT_FALSE(match("/g/{group}", "/g/%zz"));
}

TEST(Request, a_query_is_decoded_and_duplicate_names_are_refused) {
  const auto asked = parse_target("/p?a=1+2%2B&b=&c&&d=x=y");
  ASSERT_TRUE(asked);
  EXPECT_EQ(asked->path, "/p");
  EXPECT_EQ(asked->query, (Names{{"a", "1 2+"}, {"b", ""}, {"c", ""}, {"d", "x=y"}}));
  EXPECT_FALSE(parse_target("/p?a=1&a=2"));
  EXPECT_FALSE(parse_target("/p?a=%"));
}

TEST(Request, argument_names_and_types_are_validated) {
  const std::vector<Argument> known = {{.name = "limit", .type = Type::count},
                                       {.name = "dry_run", .type = Type::boolean},
                                       {.name = "key", .required = true}};
  EXPECT_TRUE(check_query({{"key", "x"}, {"limit", "5"}, {"dry_run", "true"}}, known));
  EXPECT_FALSE(check_query({{"key", "x"}, {"limit", "-5"}}, known));
  EXPECT_FALSE(check_query({{"key", "x"}, {"dry_run", "yes"}}, known));
  EXPECT_FALSE(check_query({}, known));
  EXPECT_EQ(check_query({{"limt", "5"}}, known).error().hint(), "did you mean 'limit'?");

  EXPECT_TRUE(parse_fields(R"({"key": "x", "limit": 5, "dry_run": false})", known));
  for (const char* wrong : {"", "{}", "[]", "nonsense", "null", R"({"key": 5})",
                            R"({"key": "x", "limit": -1})", R"({"key": "x", "limit": 1.5})",
                            R"({"key": "x", "dry_run": "true"})", R"({"key": "x", "other": 1})"}) {
    const auto refused = parse_fields(wrong, known);
    ASSERT_FALSE(refused) << wrong;
    EXPECT_EQ(refused.error().code(), Code::invalid_argument);
  }
}

TEST(Request, only_a_valid_token_grants_its_role) {
  config::ApiConfig api{.read_token = "look",
                        .operate_token = "act",
                        .metrics_token = "count",
                        .generated_token = "new"};
  EXPECT_EQ(access_of("Bearer count", api), Access::metrics);
  EXPECT_EQ(access_of("Bearer look", api), Access::read);
  EXPECT_EQ(access_of("Bearer act", api), Access::operate);
  for (const char* wrong : {"", "Bearer lookact", "Basic act", "Bearer acta", "Bearer new"}) {
    EXPECT_EQ(access_of(wrong, api), std::nullopt) << wrong;
  }
  api.operate_token.clear();
  api.read_token.clear();
  EXPECT_EQ(access_of("Bearer new", api), Access::operate);
  EXPECT_EQ(access_of("Bearer ", api), std::nullopt) << "an empty token is invalid";
}

TEST(Request, loopback_names_are_distinguished_from_lookalikes) {
  for (const char* own : {"localhost", "localhost:7070", "127.0.0.1:7070", "[::1]:7070"}) {
    EXPECT_TRUE(is_loopback_host(own)) << own;
  }
  for (const char* other : {"evil.example", "127.0.0.1.evil.example", "localhost.evil.example:7070",
                            "http://evil.example", "null", ""}) {
    EXPECT_FALSE(is_loopback_host(other)) << other;
  }
}

TEST(Request, a_time_is_iso_8601_or_an_age_and_not_in_the_future) {
  const WallTime now(std::chrono::seconds(1'700'000'000));
  const auto read = [now](const char* text) {
    const auto time = parse_past_time(text, now);
    return time ? timestamp(*time) : time.error().message();
  };
  for (const char* text :
       {"2023-11-14T20:13:20Z", "2023-11-14 20:13:20", "2023-11-14T22:13:20+02:00",
        "2023-11-14T14:43:20-0530", "2023-11-14T21:13:20.0004+01", "2h", "2h ago"}) {
    EXPECT_EQ(read(text), "2023-11-14T20:13:20.000Z") << text;
  }
  EXPECT_EQ(read("2023-11-14"), "2023-11-14T00:00:00.000Z");
  EXPECT_EQ(read("2023-11-14T20:13"), "2023-11-14T20:13:00.000Z");
  EXPECT_EQ(read("2023-11-14T20:13:20.25Z"), "2023-11-14T20:13:20.250Z");
  for (const char* text : {"", "yesterday", "2023-02-30", "2023-11-14T24:00", "2023-11-14T20",
                           "2023-11-14T20:13 CET", "9999-01-01", "-2h"}) {
    EXPECT_TRUE(read(text).ends_with("is not a valid time")) << text;
  }
  EXPECT_TRUE(read("2023-11-14T23:00").ends_with("is in the future"));
  const WallTime written = now - std::chrono::microseconds(1);
  EXPECT_GE(parse_past_time(timestamp(written), now).value(), written)
      << "the format of version listings";
}

}  // namespace
}  // namespace godwit::daemon
