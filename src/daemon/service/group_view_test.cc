#include "daemon/service/group_view.h"

#include <gtest/gtest.h>

#include "daemon/service/dispatcher.h"

namespace godwit::daemon {
namespace {

Observation shard_with(const std::string& primary, const std::string& target) {
  return {.status = GroupStatus{.primary = primary,
                                .primary_health = Health::healthy,
                                .targets = {{.name = target, .caught_up = true}}}};
}

GroupView view_of_shards(std::vector<Result<Observation>> shards) {
  GroupConfig config;
  config.configured_primary = "a";
  return view_of(config, std::move(shards), {});
}

TEST(GroupViewTest, a_silent_shard_makes_the_lag_unknown) {
  const GroupView view = view_of_shards({shard_with("a", "b"), fail(Code::unavailable, "gone")});
  EXPECT_EQ(view.problems.at(0).message, "not served: gone (shard 1)");
  EXPECT_FALSE(view.status->targets.at(0).caught_up || view.status->targets.at(0).is_known);
}

TEST(GroupViewTest, different_primaries_need_attention) {
  const GroupView view = view_of_shards({shard_with("a", "b"), shard_with("b", "a")});
  EXPECT_EQ(view.status->primary, "b");
  EXPECT_EQ(view.status->targets.size(), 1U);
  EXPECT_TRUE(view.problems.at(0).is(Problem::shards_split));
}

TEST(GroupViewTest, a_page_ends_where_any_shard_has_more) {
  ObjectPage page{.entries = {{.key = "a"}, {.key = "c"}}};
  combine(page, ObjectPage{.entries = {{.key = "b"}}, .end = "b"});
  EXPECT_EQ(page.entries.size(), 2U);
  EXPECT_EQ(page.end, "b");
}

}  // namespace
}  // namespace godwit::daemon
