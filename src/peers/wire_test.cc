#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/reason.h"
#include "peers/wire.h"

namespace godwit::peers {
namespace {

using testing::HasSubstr;

template <class T>
T transmitted(const T& value) {
  return decode<T>(encode(value)).value();
}

/// Encodes a numeric field by hand. REQUIRES: `number` < 16, `value` < 128.
std::string field(int number, char value) { return {static_cast<char>(number * 8), value}; }
std::string field(int number, const std::string& bytes) {
  return std::string{static_cast<char>(number * 8 + 2), static_cast<char>(bytes.size())} + bytes;
}
std::string message(const std::string& fields) { return char{kProtocols.oldest} + fields; }

catalog::FeedPage page_with(const catalog::Content& content) {
  catalog::FeedPage page{.end = 9, .is_last = true};
  page.clock.raise({.replica = 7, .counter = 3});
  const catalog::Version version{{7, 3}, {5}, 2, std::make_shared<catalog::Content>(content)};
  page.offers.push_back({.key = std::string("k\0\xff", 3),
                         .record = {{version}, page.clock, {{.dot = {8, 1}}}},
                         .position = 9,
                         .stored = {4, "e", catalog::Gap::held, {3, 1}}});
  return page;
}

TEST(Wire, transmits_feed_pages) {
  const catalog::Content content{.etag = "e", .value = "\xfe", .label = "l"};
  const catalog::FeedPage page = page_with(content);
  const catalog::FeedPage received = transmitted(page);
  const catalog::FeedEntry& entry = received.offers.at(0);
  EXPECT_EQ(received.clock, page.clock);
  EXPECT_EQ(entry.key, page.offers[0].key);
  EXPECT_EQ(entry.record, page.offers[0].record);
  EXPECT_EQ(entry.stored, page.offers[0].stored);
  EXPECT_EQ(*entry.record.versions.at(0).content, content);
  EXPECT_EQ(entry.record.hidden.at(0).content, nullptr);
}

TEST(Wire, distinguishes_absent_values_from_empty_values) {
  Forwarded call;
  EXPECT_FALSE(transmitted(call).write.expected);
  EXPECT_FALSE(transmitted(call).write.mode);
  call.write = {.metadata = {.user = {{"a", ""}}}, .expected = Expected(), .mode = Mode::sync};
  const WriteParams received = transmitted(call).write;
  EXPECT_FALSE(received.expected.value().version);
  EXPECT_EQ(received.mode, Mode::sync);
  EXPECT_EQ(received.metadata, call.write.metadata);
  EXPECT_TRUE(transmitted(Newest{catalog::Record()}).record);
  EXPECT_FALSE(transmitted(MoveReport{.exact = false}).exact);
}

TEST(Wire, transmits_errors) {
  const Error error = Error(Code::timed_out, "late").with(Outcome::applied).with_hint("wait");
  const Error received = transmitted(WriteResult{.error = error}).error.value();
  EXPECT_EQ(received.to_string(), error.to_string());
  EXPECT_EQ(received.code(), Code::timed_out);
  EXPECT_EQ(received.retry(), Retry::later);
  EXPECT_EQ(received.outcome(), Outcome::applied);
}

TEST(Wire, transmits_every_reason_in_messages_and_in_failed_calls) {
  for_each_name<Reason>([](std::string_view name, Reason reason) {
    const Error sent = Error(Code::unavailable, "text").with(reason).with_service_code("Code");
    const Error expected =
        Error(sent).with(reason == Reason::connection_refused ? Reason::upstream_refused : reason);
    EXPECT_EQ(transmitted(WriteResult{.error = sent}).error.value(), expected) << name;
    EXPECT_EQ(http::decode_error(http::encode_error(sent)), expected) << name;
  });
}

TEST(Wire, unknown_reason_is_read_as_none) {
  const Error expected(Code::internal, "text");
  const std::string result = message(field(1, field(2, "text") + field(5, 1) + field(6, "next")));
  EXPECT_EQ(decode<WriteResult>(result).value().error.value(), expected);
  std::string failure = http::encode_error(expected);
  failure.replace(failure.find("none"), 4, "next");
  EXPECT_EQ(http::decode_error(failure), expected);
}

TEST(Wire, rejects_malformed_messages) {
  const std::string text = encode(KeyRequest{"key"});
  EXPECT_EQ(text, message(field(1, "key")));
  for (const std::string& bad : {std::string(), text.substr(0, text.size() - 1), text + "x"}) {
    EXPECT_EQ(decode<KeyRequest>(bad).error().code(), Code::corrupted);
  }
}

TEST(Wire, ignores_unknown_fields_at_any_depth) {
  const std::string options = field(15, 1) + field(2, "etag");
  const std::string text = message(field(14, "new") + field(1, "k") + field(2, options));
  const GetRequest request = decode<GetRequest>(text).value();
  EXPECT_EQ(request.key, "k");
  EXPECT_EQ(request.options.if_match, "etag");
}

TEST(Wire, rejects_a_message_that_requires_a_newer_version) {
  const auto refused = decode<KeyRequest>(char{kProtocols.newest + 1} + field(1, "key"));
  EXPECT_EQ(refused.error().code(), Code::unsupported);
  EXPECT_THAT(refused.error().message(), HasSubstr("requires protocol version"));
}

TEST(Wire, unknown_enum_value_is_substituted_or_rejected) {
  const std::string failed = message(field(1, field(1, 99) + field(5, 99)));
  const Error error = decode<WriteResult>(failed).value().error.value();
  EXPECT_EQ(error.code(), Code::internal);
  EXPECT_EQ(error.outcome(), Outcome::unknown);
  const std::string holding = message(field(1, field(2, 99)));
  EXPECT_EQ(decode<std::vector<PushResult>>(holding).error().code(), Code::unsupported);
}

TEST(Wire, accepts_callers_whose_versions_overlap) {
  for (const char* const range : {"11-12", "12-13", "13-14", "11-20"}) {
    EXPECT_TRUE(http::check_protocols(range, {12, 13})) << range;
  }
  for (const char* const range : {"11-11", "14-15", "", "-", "12-x"}) {
    EXPECT_FALSE(http::check_protocols(range, {12, 13})) << range;
  }
}

TEST(Wire, node_settings_are_transmitted_and_compared) {
  ReplicaReport report{
      .id = 7, .last = 9, .is_complete = true, .may_vote = true, .uncommitted_writes = 2};
  report.node = {.store = "sgp1", .process = "42", .settings = {{"topology", "leaderless"}}};
  report.duplicates = {"nyc3"};
  const auto decoded = decode<ReplicaReport>(encode(report));
  ASSERT_TRUE(decoded) << decoded.error().to_string();
  EXPECT_EQ(*decoded, report);
  const Settings here = {{"topology", "leaderless"}, {"read_quorum", "2"}};
  EXPECT_EQ(describe_difference(here, here), "");
  EXPECT_EQ(describe_difference(here, {{"topology", "multi_primary"}}),
            "topology is 'leaderless' here, and 'multi_primary' there");
  EXPECT_EQ(describe_difference(here, {{"topology", "leaderless"}, {"read_quorum", "1"}}),
            "read_quorum is '2' here, and '1' there");
}

}  // namespace
}  // namespace godwit::peers
