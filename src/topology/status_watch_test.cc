#include "topology/status_watch.h"

#include <gtest/gtest.h>

#include "world/sim/sim_world.h"

namespace godwit::topology {
namespace {

using namespace std::chrono_literals;

class StatusWatchTest : public testing::Test {
 protected:
  /// Advances one second, polls, and returns the events, such as "target_unhealthy b refused".
  std::vector<std::string> look() {
    const std::size_t known = events_.recent().size();
    status_.at += 1s;
    watch_.look(status_, {.lag = 5s, .queue = 10});
    std::vector<std::string> told;
    const std::vector<Event> all = events_.recent();
    for (std::size_t i = known; i < all.size(); ++i) {
      told.push_back(std::string(to_string(all[i].type)) + " " + all[i].target + " " +
                     all[i].message);
    }
    return told;
  }
  using Told = std::vector<std::string>;

  SimWorld world_{1};
  Events events_{world_};
  StatusWatch watch_{events_};
  GroupStatus status_{.at = WallTime(1000h), .targets = {TargetStatus{.name = "b"}}};
  TargetStatus& store_ = status_.targets.front();
};

TEST_F(StatusWatchTest, tells_once_when_a_region_goes_and_when_it_comes_back) {
  EXPECT_EQ(look(), Told{}) << "the store has not been checked yet";
  store_.health = Health::healthy;
  EXPECT_EQ(look(), Told{"target_healthy b "});
  store_.health = Health::unhealthy;
  store_.last_error = "connection refused";
  EXPECT_EQ(look(), Told{"target_unhealthy b connection refused"});
  EXPECT_EQ(look(), Told{});
  store_.health = Health::healthy;
  EXPECT_EQ(look(), Told{"target_healthy b the store was unreachable for 2.0s"});
}

TEST_F(StatusWatchTest, tells_when_a_store_is_behind_but_not_when_nobody_knows) {
  store_.is_known = false;
  store_.lag = 1h;
  store_.tasks = 1000;
  EXPECT_EQ(look(), Told{});
  store_.is_known = true;
  EXPECT_EQ(look(), (Told{"lag_exceeded b 1h 00m", "queue_exceeded b 1000 writes are queued"}));
  EXPECT_EQ(look(), Told{});
}

TEST_F(StatusWatchTest, tells_of_removals_that_were_undone_once_they_rest_and_seldom) {
  store_.counts.put_back = 3;
  EXPECT_EQ(look(), Told{}) << "more removals may follow";
  const Told told = look();
  ASSERT_EQ(told.size(), 1U);
  EXPECT_TRUE(told[0].starts_with(
      "removals_undone b another program or an expiry rule removed 3 objects"))
      << told[0];
  store_.counts.put_back = 4;
  EXPECT_EQ(look(), Told{});
  EXPECT_EQ(look(), Told{}) << "the event is rate-limited";
  status_.at += 10min;
  EXPECT_EQ(look().size(), 1U);
}

}  // namespace
}  // namespace godwit::topology
