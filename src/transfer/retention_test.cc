#include "transfer/retention.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "transfer/modified.h"

namespace godwit::transfer {
namespace {

using namespace std::chrono_literals;

constexpr WallTime kNoon = std::chrono::sys_days{std::chrono::year(2026) / 11 / 21} + 12h;

/// Returns `count` backups, `step` apart, the newest at `newest`.
std::vector<ListEntry> series(std::size_t count, Duration step, WallTime newest = kNoon) {
  std::vector<ListEntry> backups;
  for (std::size_t i = 0; i < count; ++i) {
    backups.push_back(
        {.key = std::to_string(i), .modified = newest - static_cast<std::int64_t>(i) * step});
  }
  std::ranges::reverse(backups);
  return backups;
}

/// Returns the keys of the retained backups. A key is the number of steps before the newest backup.
std::vector<std::string> kept(const Retention& retention, std::vector<ListEntry> backups) {
  std::vector<std::string> keys;
  for (const Retained& each : apply(retention, std::move(backups))) {
    if (!each.reasons.empty()) keys.push_back(each.backup.key);
  }
  return keys;
}

using Keys = std::vector<std::string>;

TEST(Retention, keeps_the_newest_of_each_hour_day_week_month_and_year) {
  // One backup every six hours: at 12, 6 and 0 o'clock on the last day, then 18, 12, 6 and 0.
  EXPECT_EQ(kept({.daily = 3}, series(100, 6h)), (Keys{"0", "3", "7"}));
  EXPECT_EQ(kept({.hourly = 2}, series(100, 20min)), (Keys{"0", "1"}));
  // The 21st of November 2026 is a Saturday.
  EXPECT_EQ(kept({.weekly = 3}, series(100, 24h)), (Keys{"0", "6", "13"}));
  EXPECT_EQ(kept({.monthly = 3}, series(100, 24h)), (Keys{"0", "21", "52"}));
  EXPECT_EQ(kept({.yearly = 2}, series(800, 24h)), (Keys{"0", "325"}));
}

TEST(Retention, rules_combine_and_each_gives_a_reason) {
  const auto judged = apply({.last = 2, .daily = 2, .within = 24h}, series(10, 12h));
  const std::vector<Keys> reasons = {
      {"newest", "last", "within", "daily"}, {"last", "within"}, {"within", "daily"}};
  for (std::size_t i = 0; i < judged.size(); ++i) {
    EXPECT_EQ(judged[i].reasons, i < reasons.size() ? reasons[i] : Keys()) << i;
  }
}

TEST(Retention, the_newest_backup_stays_and_nothing_expires_without_new_backups) {
  EXPECT_EQ(kept({}, series(5, 24h)), Keys{"0"});
  EXPECT_TRUE(kept({.daily = 7}, {}).empty());
  const Retention policy{.daily = 3, .monthly = 2, .within = 48h};
  std::vector<ListEntry> left;
  for (Retained& each : apply(policy, series(200, 24h))) {
    if (!each.reasons.empty()) left.push_back(std::move(each.backup));
  }
  EXPECT_EQ(kept(policy, left).size(), left.size()) << "retention is idempotent";
}

TEST(Modified, parses_fractions_and_rejects_out_of_range_times) {
  EXPECT_EQ(parse_modified("1.5"), WallTime(1500ms));
  EXPECT_EQ(parse_modified("-1"), WallTime(-1s));
  for (const char* none : {"", "x", "99999999999999", "-99999999999999"}) {
    EXPECT_FALSE(parse_modified(none)) << none;
  }
}

TEST(Modified, a_far_future_time_is_clamped) {
  const WallTime year_2400 = parse_modified("13569465600.5").value();
  EXPECT_EQ(year_2400, parse_modified("16000000000").value());
  EXPECT_GT(year_2400, parse_modified("9000000000").value());
}

}  // namespace
}  // namespace godwit::transfer
