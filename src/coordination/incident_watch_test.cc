#include "coordination/incident_watch.h"

#include <gtest/gtest.h>

#include "coordination/group_file.h"

namespace godwit {
namespace {

using namespace std::chrono_literals;

const WallTime kNight(500'000h);

Incident failover_at(Duration time, std::uint32_t epoch) {
  return {.kind = IncidentKind::failover,
          .store = "a",
          .began = kNight + time,
          .successor = "b",
          .epoch = epoch};
}

TEST(IncidentLog, nodes_agree_whatever_the_order_of_the_records) {
  const Incident outage{.store = "a", .began = kNight, .ended = kNight + 1s};
  std::vector records{outage, failover_at(0s, 2), failover_at(0s, 2), failover_at(0s, 2)};
  records[1].is_lossless = true;
  records[2].lost_writes = 3;
  records[3].ended = kNight + 1h;
  Incident expected = records[3];
  expected.lost_writes = 3;

  std::vector<std::size_t> order{0, 1, 2, 3};
  do {
    IncidentLog log;
    for (const std::size_t index : order) merge_incidents(log, {{records[index]}});
    EXPECT_EQ(log, IncidentLog{expected});
    EXPECT_FALSE(merge_incidents(log, records));
  } while (std::ranges::next_permutation(order).found);
}

TEST(IncidentLog, a_flapping_link_does_not_displace_a_failover) {
  IncidentLog log{failover_at(0s, 2)};
  for (int hour = 1; hour < 30; ++hour)
    merge_incidents(log, {{{.store = "b", .began = kNight + hour * 1h}}});
  ASSERT_EQ(log.size(), kMaxIncidentsPerKind + 1);
  EXPECT_EQ(log.front(), failover_at(0s, 2));
  EXPECT_EQ(log.back().began, kNight + 29h);
}

TEST(IncidentLog, any_cause_survives_the_coordinator_unchanged) {
  for (const std::string& cause : {std::string("\xff\n"), std::string(236, 'x') + "äöüß"}) {
    GroupState state;
    merge_incidents(state.incidents, {{{.store = "a", .began = kNight, .cause = cause}}});
    EXPECT_EQ(decode_group_state(encode_group_state(state)).value(), state);
  }
}

class IncidentWatchTest : public testing::Test {
 protected:
  void sample_for(Duration duration) {
    for (const WallTime end = status_.at + duration; status_.at < end; status_.at += 1s)
      merge_incidents(log_, watch_.observe(log_, status_, facts_));
  }
  Incident fail_over(MoveReport report, bool has_commits) {
    report.from = "a";
    report.to = "b";
    const MoveOptions options{.kind = MoveKind::failover, .automatic = true};
    return watch_.describe(log_, status_, {options, std::move(report), has_commits});
  }
  TargetStatus& target() { return status_.targets.front(); }

  GroupStatus status_{.at = kNight,
                      .primary = "a",
                      .primary_health = Health::healthy,
                      .epoch = 1,
                      .targets = {{.name = "b", .health = Health::healthy}}};
  IncidentWatch::Facts facts_{.is_leading = true};
  IncidentWatch watch_;
  IncidentLog log_;
};

TEST_F(IncidentWatchTest, an_outage_is_recorded_if_it_lasts_and_ends_when_the_store_is_in_sync) {
  target() = {.name = "b", .health = Health::unhealthy, .last_error = "refused"};
  sample_for(5s);
  const Incident outage{.store = "b", .began = kNight, .cause = "refused"};
  EXPECT_EQ(log_, IncidentLog());
  EXPECT_EQ(watch_.with_unrecorded(log_), IncidentLog{outage});
  sample_for(1min);
  target() = {.name = "b", .health = Health::healthy, .standing = Standing::behind};
  sample_for(1min);
  EXPECT_EQ(log_, IncidentLog{outage});
  target().standing = Standing::in_sync;
  sample_for(5s);
  EXPECT_EQ(log_.at(0).ended, kNight + 125s);
}

TEST_F(IncidentWatchTest, a_target_records_the_absence_of_the_primary_only_after_its_restart) {
  facts_.is_leading = false;
  for (const std::uint64_t restarts : {0U, 1U}) {
    status_.primary_health = Health::unhealthy;
    sample_for(1min);
    status_.primary_health = Health::healthy;
    facts_.primary_restarts = restarts;
    sample_for(1s);
    EXPECT_EQ(log_.size(), restarts);
  }
  EXPECT_EQ(log_.at(0).ended, log_.at(0).began + 1min);
}

TEST_F(IncidentWatchTest, a_failover_continues_the_outage_of_the_primary) {
  status_.primary_health = Health::unhealthy;
  status_.primary_error = "no such directory";
  sample_for(1min);
  merge_incidents(log_, {{fail_over({}, true)}});
  ASSERT_EQ(log_.size(), 1U);
  EXPECT_EQ(std::tie(log_[0].kind, log_[0].began, log_[0].cause),
            std::tuple(IncidentKind::failover, kNight, "no such directory"));
}

TEST_F(IncidentWatchTest, a_failover_is_lossless_only_if_that_is_proven) {
  EXPECT_TRUE(fail_over({.exact = true}, false).is_lossless);
  EXPECT_TRUE(fail_over({.exact = false}, true).is_lossless);
  EXPECT_FALSE(fail_over({.exact = false}, false).is_lossless);
  EXPECT_FALSE(fail_over({.at_risk = {{.key = "k"}}, .exact = true}, true).is_lossless);
  target().holes = 1;
  EXPECT_FALSE(fail_over({.exact = false}, true).is_lossless);
}

TEST_F(IncidentWatchTest, set_aside_writes_count_toward_their_failover_and_refute_its_verdict) {
  log_ = {failover_at(0s, 2), failover_at(1h, 5), failover_at(2h, 6)};
  log_[0].is_lossless = log_[2].is_lossless = true;
  facts_.set_aside = {{1, 1}, {3, 5}, {4, 7}};
  sample_for(1s);
  facts_.set_aside.clear();  // an operator has reviewed the writes
  sample_for(1s);
  EXPECT_EQ(std::tuple(log_[0].lost_writes, log_[1].lost_writes), std::tuple(1U, 12U));
  EXPECT_EQ(std::tie(log_[0].is_lossless, log_[2].is_lossless), std::tuple(false, true));
}

}  // namespace
}  // namespace godwit
