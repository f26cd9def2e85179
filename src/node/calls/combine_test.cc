#include "node/calls/combine.h"

#include <gtest/gtest.h>

namespace godwit::node {
namespace {

using std::chrono::seconds;

TargetStatus combined_target(const TargetStatus& first, const TargetStatus& second) {
  GroupStatus all{.primary = "a", .targets = {first}};
  combine(all, {.primary = "a", .targets = {second}});
  EXPECT_EQ(all.targets.size(), 1U);
  return all.targets.front();
}

TEST(CombineTest, a_target_is_as_good_as_its_worst_shard) {
  const TargetStatus current{
      .health = Health::healthy, .tasks = 2, .caught_up = true, .writes_at_risk = 0};
  const TargetStatus late{.health = Health::degraded, .tasks = 3, .lag = seconds(7)};
  for (const TargetStatus& all : {combined_target(current, late), combined_target(late, current)}) {
    EXPECT_EQ(all.health, Health::degraded);
    EXPECT_EQ(all.tasks, 5U);
    EXPECT_EQ(all.lag, seconds(7));
    EXPECT_FALSE(all.caught_up || all.writes_at_risk);
  }
}

TEST(CombineTest, the_recovery_point_is_the_oldest_cut_of_any_shard) {
  const WallTime oldest(seconds(1));
  EXPECT_EQ(combined_target({.recovery_point = oldest + seconds(1)}, {.recovery_point = oldest})
                .recovery_point,
            oldest);
  EXPECT_EQ(combined_target({}, {.recovery_point = oldest}).recovery_point, oldest);
}

TEST(CombineTest, a_comparison_of_one_shard_proves_only_differences) {
  EXPECT_FALSE(combined_target({}, {.last_comparison = LastComparison()}).last_sync_time());
  EXPECT_TRUE(
      combined_target({}, {.last_comparison = LastComparison{.differ = 1}}).last_comparison);
}

TEST(CombineTest, a_failover_of_all_shards_counts_once) {
  ReplicationMetrics all{.writes_to_primary = 2, .failovers = 1};
  combine(all, {.writes_to_primary = 3, .failovers = 1});
  EXPECT_EQ(all.writes_to_primary, 5U);
  EXPECT_EQ(all.failovers, 1U);

  EventMerger merger;
  Event failover{.type = EventType::failover_triggered, .target = "a"};
  EXPECT_TRUE(merger.is_news(2, failover));
  EXPECT_FALSE(merger.is_news(0, failover));
  EXPECT_TRUE(merger.is_news(0, failover));
  failover.at += 2 * EventMerger::kWindow;
  EXPECT_TRUE(merger.is_news(1, failover));
}

TEST(CombineTest, a_cursor_visits_each_shard) {
  EXPECT_EQ(ShardCursor::parse("", 2)->after("a:b"), "0:a:b");
  EXPECT_EQ(ShardCursor::parse("0:a:b", 2)->position, "a:b");
  EXPECT_EQ(ShardCursor::parse("0:a", 2)->after(""), "1:");
  EXPECT_EQ(ShardCursor::parse("1:", 2)->after(""), "");
  EXPECT_FALSE(ShardCursor::parse("2:", 2));
}

}  // namespace
}  // namespace godwit::node
