#include "transfer/retention.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <functional>
#include <optional>
#include <tuple>
#include <utility>

namespace godwit::transfer {
namespace {

using std::chrono::days;
using std::chrono::floor;
using std::chrono::hours;
using std::chrono::year_month_day;

// These functions return a number that identifies the hour, day, week, year or month of `time`.

std::int64_t hour_of(WallTime time) { return floor<hours>(time).time_since_epoch().count(); }
std::int64_t day_of(WallTime time) { return floor<days>(time).time_since_epoch().count(); }
std::int64_t week_of(WallTime time) {
  const std::chrono::sys_days day = floor<days>(time);
  return (day - (std::chrono::weekday(day) - std::chrono::Monday)).time_since_epoch().count();
}
std::int64_t year_of(WallTime time) {
  return static_cast<int>(year_month_day(floor<days>(time)).year());
}
std::int64_t month_of(WallTime time) {
  return year_of(time) * 12 + static_cast<unsigned>(year_month_day(floor<days>(time)).month());
}

/// A retention rule: keeps the newest backup in each of `left` more periods, such as days or weeks.
struct Rule {
  const char* name = "";
  std::uint64_t left = 0;
  std::int64_t (*period)(WallTime) = nullptr;
  std::optional<std::int64_t> latest{};

  bool keeps(WallTime time) {
    const std::int64_t own = period(time);
    if (left == 0 || latest == own) return false;
    latest = own;
    --left;
    return true;
  }
};

}  // namespace

std::vector<Retained> apply(const Retention& retention, std::vector<ListEntry> backups) {
  // Break ties by key: stores report whole seconds, and backup names are often sequential.
  const auto age = [](const ListEntry& backup) { return std::tie(backup.modified, backup.key); };
  std::ranges::sort(backups, std::greater(), age);
  std::array rules = {
      Rule{"hourly", retention.hourly, hour_of}, Rule{"daily", retention.daily, day_of},
      Rule{"weekly", retention.weekly, week_of}, Rule{"monthly", retention.monthly, month_of},
      Rule{"yearly", retention.yearly, year_of}};
  std::vector<Retained> results;
  for (ListEntry& backup : backups) {
    const WallTime newest = results.empty() ? backup.modified : results.front().backup.modified;
    Retained retained;
    if (results.empty()) retained.reasons.emplace_back("newest");
    if (results.size() < retention.last) retained.reasons.emplace_back("last");
    const bool within =
        retention.within > Duration::zero() && newest - backup.modified <= retention.within;
    if (within) retained.reasons.emplace_back("within");
    for (Rule& rule : rules) {
      if (rule.keeps(backup.modified)) retained.reasons.emplace_back(rule.name);
    }
    retained.backup = std::move(backup);
    results.push_back(std::move(retained));
  }
  return results;
}

}  // namespace godwit::transfer
