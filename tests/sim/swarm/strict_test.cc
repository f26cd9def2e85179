// Holds that the checks of speed, traffic and plain objects can fail, and that a group passes them.

#include "sim/swarm/strict.h"

#include <gtest/gtest.h>

#include <set>

#include "sim/link.h"
#include "sim/swarm/sightings.h"
#include "support/sim/sim_world.h"
#include "world/signal.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;
using enum Ingredient;
using Rules = std::set<std::string>;

asio::awaitable<void> transfer(Context context, sim::Link& link, Bytes size, Duration& end) {
  EXPECT_TRUE(co_await link.carry(context, size));
  end = context.world().mono_now().time_since_epoch();
}

TEST(LinkTest, ConcurrentTransfersShareTheRate) {
  SimWorld world(1);
  sim::Link link(world, kMiB);
  Duration short_end{};
  Duration long_end{};
  const auto both = [&]() -> asio::awaitable<void> {
    TaskGroup transfers(world.executor());
    transfers.spawn(transfer(Context(world), link, 3 * kMiB, long_end));
    transfers.spawn(transfer(Context(world), link, kMiB, short_end));
    co_await transfers.join();
  };
  const Duration start = world.mono_now().time_since_epoch();
  ASSERT_TRUE(world.run(both()));
  EXPECT_EQ(short_end - start, 2s);
  EXPECT_EQ(long_end - start, 4s);
  EXPECT_EQ(link.carried(), 4 * kMiB);
}

Operation acknowledged_put(std::string key, std::string content, Duration start) {
  return {
      {Verb::put, kDocs, std::move(key), "", std::move(content)}, {Status::ok}, start, start + 1s};
}

Sightings sighting_of(std::string content, Duration time) {
  return {{"b", time, time, /*has_no_lag=*/true, {{"docs/k", std::move(content)}}}};
}

TEST(SightingsTest, ABodyMustHaveBeenSentToItsKey) {
  const History history{acknowledged_put("k", "v1", 2s), acknowledged_put("other", "v2", 2s)};
  EXPECT_FALSE(judge_bodies(history, sighting_of("v1", 2500ms)));
  EXPECT_TRUE(judge_bodies(history, sighting_of("v1", 1s)));
  EXPECT_TRUE(judge_bodies(history, sighting_of("v2", 5s)));
}

TEST(SightingsTest, AStoreWithoutLagMustShowTheLastWrite) {
  const History history{acknowledged_put("k", "v1", 1s), acknowledged_put("k", "v2", 3s)};
  EXPECT_FALSE(judge_currency(history, sighting_of("v1", 3500ms)));
  EXPECT_FALSE(judge_currency(history, sighting_of("v2", 5s)));
  EXPECT_TRUE(judge_currency(history, sighting_of("v1", 5s)));
  EXPECT_FALSE(judge_currency(history, sighting_of("v1", 5s), /*unsettled_from=*/4500ms));
}

/// Returns the rules that two sites break.
Rules broken_rules(Mode mode, Ingredients ingredients, Bytes small_size = 200 * kKiB) {
  const Plan plan{.seed = 1, .mode = mode, .stores = 2, .enabled = std::move(ingredients)};
  const Load load{sim::megabits(4), 3 * kMiB, small_size};
  Rules rules;
  for (const Violation& each : run_strictly(plan, load, Detail::faults).violations)
    rules.insert(each.rule);
  return rules;
}

TEST(StrictJudgeTest, NoReadWaitsForALargeUpload) {
  EXPECT_EQ(broken_rules(Mode::semi_sync, {narrow_links, large_upload}), Rules());
}

TEST(StrictJudgeTest, NoRecoveryPointWaitsForAnotherBucket) {
  EXPECT_EQ(broken_rules(Mode::async, {narrow_links, large_upload}), Rules());
}

TEST(StrictJudgeTest, NoWriteCrossesABusyLinkTwice) {
  for (const Bytes size : {17 * kKiB, 200 * kKiB, 300 * kKiB})
    EXPECT_EQ(broken_rules(Mode::semi_sync, {narrow_links, busy_link}, size), Rules()) << size;
}

}  // namespace
}  // namespace godwit::swarm
