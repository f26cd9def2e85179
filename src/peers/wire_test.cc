#include <gtest/gtest.h>

#include "peers/wire.h"

namespace godwit::peers {
namespace {

TEST(Wire, unpacks_what_was_packed) {
  catalog::FeedPage page{.end = 9, .is_last = true};
  page.clock.raise({.replica = 7, .counter = 3});
  const catalog::Version version{.dot = {.replica = 7, .counter = 3}, .time = {5}};
  page.offers.push_back(
      {.key = "k", .record = {.versions = {version}}, .position = 9, .stored = {4, "e"}});
  const auto decoded = decode<catalog::FeedPage>(pack(page));
  ASSERT_TRUE(decoded) << decoded.error().to_string();
  EXPECT_EQ(decoded->clock, page.clock);
  EXPECT_EQ(decoded->offers.at(0).record.versions, page.offers.at(0).record.versions);
  EXPECT_EQ(decoded->offers.at(0).stored, page.offers.at(0).stored);
  ObjectInfo info{.key = "k", .size = 5, .etag = "e", .parts = 2};
  info.metadata.user["a"] = "b";
  info.metadata.content_type = "text/plain";
  info.metadata.storage_class = "COLD";
  const auto object = decode<ObjectInfo>(pack(info));
  ASSERT_TRUE(object);
  EXPECT_EQ(object->metadata, info.metadata);
  EXPECT_EQ(object->parts, info.parts);
  EXPECT_EQ(decode<catalog::FeedPage>("nonsense").error().code(), Code::corrupted);
}

TEST(Wire, rejects_truncated_trailing_and_out_of_range_data) {
  const WriteResult result{.error = Error(Code::timed_out, "late").with(Outcome::applied),
                           .receipt = {.etag = "e", .targets = {{"nyc3", Ack::excluded}}}};
  std::string text = pack(result);
  const auto complete = decode<WriteResult>(text);
  ASSERT_TRUE(complete);
  EXPECT_EQ(complete->error->outcome(), Outcome::applied);
  EXPECT_EQ(complete->receipt.targets.at(0).ack, Ack::excluded);
  for (std::size_t size = 0; size < text.size(); ++size) {
    EXPECT_FALSE(decode<WriteResult>(text.substr(0, size))) << size;
  }
  EXPECT_FALSE(decode<WriteResult>(text + "x"));
  ++text.back();
  EXPECT_FALSE(decode<WriteResult>(text)) << "the Ack value is out of range";
  EXPECT_FALSE(decode<std::uint32_t>(pack(std::uint64_t{1} << 32U)));
  EXPECT_FALSE(decode<std::vector<ListEntry>>(pack(~std::uint64_t{0})))
      << "a huge count must not allocate memory";
  EXPECT_EQ(decode_report(pack(ReplicaReport{.protocol = 3})).error().code(), Code::unsupported);
}

TEST(Wire, node_settings_are_transmitted_and_compared) {
  ReplicaReport report{
      .id = 7, .last = 9, .is_complete = true, .may_vote = true, .uncommitted_writes = 2};
  report.node = {.store = "sgp1", .process = "42", .settings = {{"topology", "leaderless"}}};
  report.duplicates = {"nyc3"};
  const auto decoded = decode_report(pack(report));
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
