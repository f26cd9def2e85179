#include <gtest/gtest.h>

#include "peers/wire.h"

namespace godwit::peers {
namespace {

TEST(Wire, gives_back_what_was_packed) {
  catalog::Page page{.end = 9, .is_last = true};
  page.clock.raise({.replica = 7, .counter = 3});
  const catalog::Version version{.dot = {.replica = 7, .counter = 3}, .time = {5}};
  page.offers.push_back(
      {.key = "k", .record = {.versions = {version}}, .position = 9, .stored = {4, "e"}});
  const auto told = decode_page(encode(page));
  ASSERT_TRUE(told) << told.error().to_string();
  EXPECT_EQ(told->clock, page.clock);
  EXPECT_EQ(told->offers.at(0).record.versions, page.offers.at(0).record.versions);
  EXPECT_EQ(told->offers.at(0).stored, page.offers.at(0).stored);
  ObjectInfo info{.key = "k", .size = 5, .etag = "e", .parts = 2};
  info.metadata.user["a"] = "b";
  info.metadata.content_type = "text/plain";
  const auto object = decode_info(encode(info));
  ASSERT_TRUE(object);
  EXPECT_EQ(object->metadata, info.metadata);
  EXPECT_EQ(object->parts, info.parts);
  EXPECT_EQ(decode_page("nonsense").error().code(), Code::corrupted);
}

TEST(Wire, what_a_node_says_of_itself_arrives_and_is_compared) {
  Known known{.id = 7, .last = 9, .is_complete = true, .may_vote = true, .unrecorded = 2};
  known.node = {.store = "sgp1", .process = "42", .settings = {{"topology", "leaderless"}}};
  known.duplicates = {"nyc3"};
  const auto told = decode_known(encode(known));
  ASSERT_TRUE(told) << told.error().to_string();
  EXPECT_EQ(*told, known);
  const Settings here = {{"topology", "leaderless"}, {"read_quorum", "2"}};
  EXPECT_EQ(difference(here, here), "");
  EXPECT_EQ(difference(here, {{"topology", "multi_primary"}}),
            "topology is 'leaderless' here, and 'multi_primary' there");
  EXPECT_EQ(difference(here, {{"topology", "leaderless"}, {"read_quorum", "1"}}),
            "read_quorum is '2' here, and '1' there");
}

}  // namespace
}  // namespace godwit::peers
