#include "transfer/retention.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <sstream>

#include "transfer/modified.h"

namespace godwit::transfer {
namespace {

using namespace std::chrono_literals;

constexpr WallTime kNoon = std::chrono::sys_days{std::chrono::year(2026) / 11 / 21} + 12h;

/// Returns `count` backups, `step` apart, the newest at `newest`.
std::vector<Backup> series(std::size_t count, Duration step, WallTime newest = kNoon) {
  std::vector<Backup> backups;
  for (std::size_t i = 0; i < count; ++i) {
    backups.push_back({.key = std::to_string(i),
                       .created = newest - static_cast<std::int64_t>(i) * step,
                       .type = BackupType::full});
  }
  std::ranges::reverse(backups);
  return backups;
}

/// Returns the keys of the retained backups. A key is the number of steps before the newest backup.
std::vector<std::string> kept(const RetentionPolicy& retention, std::vector<Backup> backups) {
  std::vector<std::string> keys;
  for (const RetentionDecision& each : plan_retention(retention, std::move(backups))) {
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
  const auto judged = plan_retention({.last = 2, .daily = 2, .within = 24h}, series(10, 12h));
  const std::vector<Keys> reasons = {
      {"newest", "last", "within", "daily"}, {"last", "within"}, {"within", "daily"}};
  for (std::size_t i = 0; i < judged.size(); ++i) {
    EXPECT_EQ(judged[i].reasons, i < reasons.size() ? reasons[i] : Keys()) << i;
  }
}

TEST(Retention, the_newest_backup_stays_and_nothing_expires_without_new_backups) {
  EXPECT_EQ(kept({}, series(5, 24h)), Keys{"0"});
  EXPECT_TRUE(kept({.daily = 7}, {}).empty());
  const RetentionPolicy policy{.daily = 3, .monthly = 2, .within = 48h};
  std::vector<Backup> left;
  for (RetentionDecision& each : plan_retention(policy, series(200, 24h))) {
    if (!each.reasons.empty()) left.push_back(std::move(each.backup));
  }
  EXPECT_EQ(kept(policy, left).size(), left.size()) << "retention is idempotent";
}

/// Parses daily backups, oldest first. A name starts with its type: F, I, W, or D for a type that
/// godwit does not know. Other names have no metadata. "I2<F1" names a base, and "a/F1" a series.
std::vector<Backup> history(const std::string& text) {
  const std::map<char, std::string> types{
      {'F', "full"}, {'I', "incremental"}, {'W', "wal"}, {'D', "differential"}};
  std::vector<Backup> backups;
  std::istringstream words(text);
  WallTime time = kNoon;
  for (std::string word; words >> word; time += 24h) {
    ObjectInfo info{.key = word.substr(0, word.find('<')), .modified = time};
    const auto type = types.find(info.key[info.key.find('/') + 1]);
    if (type != types.end()) info.metadata.user[kBackupTypeMetadata] = type->second;
    if (word.contains('<'))
      info.metadata.user[kBackupBaseMetadata] = word.substr(word.find('<') + 1);
    backups.push_back(backup_of(info, std::nullopt, BackupType::unknown));
  }
  return backups;
}

TEST(Retention, deletes_only_what_it_understands_and_nothing_depends_on) {
  struct Case {
    const char* history;
    std::uint64_t daily;
    Keys deleted;  ///< in order
  };
  const std::vector<Case> cases = {
      {"F1 I2 I3 F4 I5 I6", 1, {"I3", "I2", "F1"}},
      {"F1 I2 I3 F4 I5 I6", 4, {}},
      {"F1 I2<F1 I3<F1 I4<I3", 1, {"I2"}},
      {"F1 I2<F1 I3<F1 I4", 1, {}},
      {"F0 F1 F2 I3<F0", 1, {"F1"}},  // the newest full backup stays too
      {"a/F1 a/F2 b/F3 b/F4 b/F5", 1, {"b/F4", "b/F3", "a/F1"}},
      {"full/F1 full/F2 inc/I3<full/F1", 1, {}},
      {"notes F1 F2 readme F3", 1, {"F2", "F1"}},
      {"F1 F2 notes<F1 F3", 1, {"F2"}},
      {"F1 F2 D3 F4", 1, {"F1"}},
      {"F1 F2 I3<lost I4<I3", 2, {}},  // these take no day from the restorable backups
      {"full/F1 full/F2 inc/I3 full/F4", 1, {"full/F1"}},
      {"I1<F2 F2 F3 F4", 1, {"F3"}},
      {"I1<I2 I2<I1", 1, {}},
      {"W1 F2 W3 F4 W5 F6 W7", 1, {"F4", "W3", "F2", "W1"}},
      {"W1 F2 F3 I4<W1", 1, {"F2"}},
      {"W1 F2 W3", 1, {}},
      {"log/W1 F2 F3", 1, {"F2"}}};
  for (const Case& each : cases) {
    Keys deleted;
    for (const auto& decision : plan_retention({.daily = each.daily}, history(each.history))) {
      if (!decision.is_kept()) deleted.push_back(decision.backup.key);
    }
    EXPECT_EQ(deleted, each.deleted) << each.history;
  }
}

TEST(Retention, metadata_gives_a_backup_its_time_or_makes_it_unknown) {
  const auto described = [](std::map<std::string, std::string> user) {
    const ObjectInfo info{.key = "k", .modified = kNoon, .metadata = {.user = std::move(user)}};
    return backup_of(info, std::nullopt, BackupType::full);
  };
  EXPECT_EQ(described({}).created, kNoon);
  EXPECT_EQ(described({}).type, BackupType::full);
  EXPECT_EQ(described({{"timestamp", "2026-11-21T12:00:00+02:00"}}).created, kNoon - 2h);
  EXPECT_EQ(described({{"timestamp", "2026-11-21"}, {"mtime", "1"}}).created, kNoon - 12h);
  EXPECT_EQ(described({{"timestamp", "yesterday"}}).type, BackupType::unknown);
  EXPECT_EQ(described({{"timestamp", "2036-11-21"}}).type, BackupType::unknown);
  EXPECT_EQ(described({{"backup-base", "other"}}).type, BackupType::unknown);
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
