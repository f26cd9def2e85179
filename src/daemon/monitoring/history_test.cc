#include "daemon/monitoring/history.h"

#include <gtest/gtest.h>

namespace godwit::daemon {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

TargetStatus target_status(const std::string& name, std::uint64_t replicated = 0, Bytes bytes = 0) {
  TargetStatus status;
  status.name = name;
  status.counts.replicated = replicated;
  status.counts.bytes = bytes;
  return status;
}

GroupStatus group(std::vector<TargetStatus> targets) {
  GroupStatus status;
  status.targets = std::move(targets);
  return status;
}

constexpr MonoTime kStart{seconds(100)};
constexpr WallTime kWall{seconds(1'700'000'000)};

Json json_of(const History& history, std::uint64_t after = 0, MonoTime now = kStart) {
  return history.to_json(after, kWall, now);
}

TEST(History, is_empty_before_the_first_sample) {
  const Json json = json_of(History());
  EXPECT_EQ(json["last"], 0);
  EXPECT_TRUE(json["at_ms"].empty());
  EXPECT_TRUE(json["targets"].empty());
}

TEST(History, reports_lag_and_queue_immediately_and_rates_from_the_second_sample) {
  History history;
  TargetStatus b = target_status("b", 10, 1000);
  b.lag = milliseconds(1500);
  b.tasks = 7;
  history.add_sample(kStart, group({b}));
  history.add_sample(kStart + seconds(4), group({target_status("b", 30, 5000)}));
  const Json json = json_of(history, 0, kStart + seconds(4));
  EXPECT_EQ(json["interval_ms"], 5000);
  EXPECT_EQ(json["at_ms"], Json({1'699'999'996'000, 1'700'000'000'000}));
  const Json& series = json["targets"][0];
  EXPECT_EQ(series["name"], "b");
  EXPECT_EQ(series["lag_ms"], Json({1500, 0}));
  EXPECT_EQ(series["tasks"], Json({7, 0}));
  EXPECT_EQ(series["bytes_per_second"], Json({nullptr, 1000}));
  EXPECT_EQ(series["writes_per_second"], Json({nullptr, 5.0}));
}

TEST(History, never_rounds_a_small_value_to_zero) {
  History history;
  TargetStatus b = target_status("b");
  b.lag = std::chrono::microseconds(3);
  history.add_sample(kStart, group({b}));
  history.add_sample(kStart + seconds(1000), group({target_status("b", 1, 1)}));
  const Json series = json_of(history)["targets"][0];
  EXPECT_EQ(series["lag_ms"][0], 1);
  EXPECT_EQ(series["bytes_per_second"][1], 1);
  EXPECT_EQ(series["writes_per_second"][1], 0.1);
}

TEST(History, has_gaps_for_absent_targets_and_no_rate_after_a_counter_reset) {
  History history;
  history.add_sample(kStart, group({target_status("b", 5)}));
  history.add_sample(kStart + seconds(5), group({target_status("c", 90)}));
  history.add_sample(kStart + seconds(10), group({target_status("b", 6), target_status("c", 2)}));
  history.add_sample(kStart + seconds(15), group({target_status("b", 16), target_status("c", 3)}));
  const Json json = json_of(history);
  const Json& b = json["targets"][0];
  EXPECT_EQ(b["tasks"], Json({0, nullptr, 0, 0}));
  EXPECT_EQ(b["writes_per_second"], Json({nullptr, nullptr, nullptr, 2.0}));
  const Json& c = json["targets"][1];
  EXPECT_EQ(c["tasks"], Json({nullptr, 0, 0, 0}));
  EXPECT_EQ(c["writes_per_second"], Json({nullptr, nullptr, nullptr, 0.2}));
}

TEST(History, returns_samples_after_a_number_or_all_for_a_number_of_another_process) {
  History history;
  for (int i = 0; i < 10; ++i) history.add_sample(kStart + seconds(i), group({target_status("b")}));
  EXPECT_EQ(json_of(history)["at_ms"].size(), 10U);
  EXPECT_EQ(json_of(history, 7)["at_ms"].size(), 3U);
  EXPECT_EQ(json_of(history, 7)["targets"][0]["tasks"].size(), 3U);
  EXPECT_TRUE(json_of(history, 10)["at_ms"].empty());
  EXPECT_EQ(json_of(history, 500)["at_ms"].size(), 10U);
}

TEST(History, keeps_samples_and_removed_targets_for_an_hour) {
  History history;
  history.add_sample(kStart, group({target_status("gone")}));
  const std::size_t more = History::kMaxSamples + 5;
  for (std::size_t i = 1; i <= more; ++i) {
    TargetStatus b = target_status("b");
    b.tasks = i;
    history.add_sample(kStart + seconds(i), group({b}));
  }
  const Json json = json_of(history, 0, kStart + seconds(more));
  EXPECT_EQ(json["last"], more + 1);
  ASSERT_EQ(json["at_ms"].size(), History::kMaxSamples);
  EXPECT_EQ(json["at_ms"].back(), 1'700'000'000'000);
  ASSERT_EQ(json["targets"].size(), 1U);
  const Json& tasks = json["targets"][0]["tasks"];
  EXPECT_EQ(tasks.front(), 6);
  EXPECT_EQ(tasks.back(), more);
}

TEST(History, has_a_bound_for_targets_that_come_and_go) {
  History history;
  for (std::size_t i = 0; i < 2 * History::kMaxTargets; ++i) {
    history.add_sample(kStart + seconds(i), group({target_status("t" + std::to_string(1000 + i))}));
  }
  const Json targets = json_of(history)["targets"];
  ASSERT_EQ(targets.size(), History::kMaxTargets);
  EXPECT_EQ(targets.back()["name"], "t1199");
}

}  // namespace
}  // namespace godwit::daemon
