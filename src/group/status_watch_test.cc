#include "group/status_watch.h"

#include <gtest/gtest.h>

#include "support/sim/sim_world.h"

namespace godwit::group {
namespace {

using namespace std::chrono_literals;

class StatusWatchTest : public testing::Test {
 protected:
  /// Advances one second, polls, and returns the events, such as "target_unhealthy b refused".
  std::vector<std::string> check() {
    const std::size_t known = events_.recent().size();
    status_.at += 1s;
    watch_.check(status_, {.lag = 5s, .queue = 10});
    std::vector<std::string> lines;
    const std::vector<Event> all = events_.recent();
    for (std::size_t i = known; i < all.size(); ++i) {
      lines.push_back(std::string(to_string(all[i].type)) + " " + all[i].target + " " +
                      all[i].message);
    }
    return lines;
  }
  using EventLines = std::vector<std::string>;

  SimWorld world_{1};
  Events events_{world_};
  StatusWatch watch_{events_};
  GroupStatus status_{.at = WallTime(1000h), .targets = {TargetStatus{.name = "b"}}};
  TargetStatus& store_ = status_.targets.front();
};

TEST_F(StatusWatchTest, reports_an_outage_and_a_recovery_once_each) {
  EXPECT_EQ(check(), EventLines{}) << "the store has not been checked yet";
  store_.health = Health::healthy;
  EXPECT_EQ(check(), EventLines{"target_healthy b "});
  store_.health = Health::unhealthy;
  store_.last_error = "connection refused";
  EXPECT_EQ(check(), EventLines{"target_unhealthy b connection refused"});
  EXPECT_EQ(check(), EventLines{});
  store_.health = Health::healthy;
  EXPECT_EQ(check(), EventLines{"target_healthy b the store was unreachable for 2.0s"});
}

TEST_F(StatusWatchTest, reports_lag_only_when_the_lag_is_known) {
  store_.is_known = false;
  store_.lag = 1h;
  store_.tasks = 1000;
  EXPECT_EQ(check(), EventLines{});
  store_.is_known = true;
  EXPECT_EQ(check(),
            (EventLines{"lag_exceeded b 1h 00m", "queue_exceeded b 1000 writes are queued"}));
  EXPECT_EQ(check(), EventLines{});
}

TEST_F(StatusWatchTest, reports_reverted_deletes_after_they_stop_and_rate_limited) {
  store_.counts.put_back = 3;
  EXPECT_EQ(check(), EventLines{}) << "more removals may follow";
  const EventLines lines = check();
  ASSERT_EQ(lines.size(), 1U);
  EXPECT_TRUE(
      lines[0].starts_with("removals_undone b another program or an expiry rule removed 3 objects"))
      << lines[0];
  store_.counts.put_back = 4;
  EXPECT_EQ(check(), EventLines{});
  EXPECT_EQ(check(), EventLines{}) << "the event is rate-limited";
  status_.at += 10min;
  EXPECT_EQ(check().size(), 1U);
}

TEST(Alarm, fires_again_only_after_the_value_has_dropped_to_half) {
  Alarm alarm;
  std::string fires;
  for (const std::uint64_t value : {10U, 11U, 12U, 6U, 11U, 5U, 11U}) {
    fires += alarm.fires(value, 10) ? '!' : '.';
  }
  EXPECT_EQ(fires, ".!....!");
}

}  // namespace
}  // namespace godwit::group
