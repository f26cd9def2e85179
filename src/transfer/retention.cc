#include "transfer/retention.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <functional>
#include <ranges>
#include <set>
#include <tuple>
#include <utility>

#include "base/enum_names.h"
#include "base/timestamp.h"
#include "transfer/modified.h"

namespace godwit {

BOOST_DESCRIBE_ENUM(BackupType, full, incremental, wal, unknown)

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

using Decisions = std::vector<RetentionDecision>;

/// Keeps the backups of unknown type, and those whose chain of bases does not end in a full backup.
/// Such backups must not take the place of a restorable backup in any rule.
void keep_unknown(Decisions& decisions) {
  std::set<std::string_view> restorable;
  std::set<std::string_view> series_with_full;
  for (auto& [backup, reasons] : decisions | std::views::reverse) {
    if (backup.type == BackupType::wal) continue;
    const bool has_base = backup.base.empty() ? series_with_full.contains(backup.series)
                                              : restorable.contains(backup.base);
    if (backup.type == BackupType::full) series_with_full.insert(backup.series);
    if (backup.type == BackupType::full || (backup.type == BackupType::incremental && has_base)) {
      restorable.insert(backup.key);
    } else {
      reasons.emplace_back("unknown");
    }
  }
}

/// Applies the rules to the restorable backups of one series, which are sorted newest first.
void keep_by_rules(const RetentionPolicy& policy, const std::vector<RetentionDecision*>& series) {
  std::array rules = {Rule{"hourly", policy.hourly, hour_of}, Rule{"daily", policy.daily, day_of},
                      Rule{"weekly", policy.weekly, week_of},
                      Rule{"monthly", policy.monthly, month_of},
                      Rule{"yearly", policy.yearly, year_of}};
  const WallTime newest = series.front()->backup.created;
  bool has_full = false;
  for (std::size_t newer = 0; newer < series.size(); ++newer) {
    auto& [backup, reasons] = *series[newer];
    const bool is_newest_full = backup.type == BackupType::full && !std::exchange(has_full, true);
    if (newer == 0 || is_newest_full) reasons.emplace_back("newest");
    if (newer < policy.last) reasons.emplace_back("last");
    if (policy.within > Duration::zero() && newest - backup.created <= policy.within)
      reasons.emplace_back("within");
    for (Rule& rule : rules) {
      if (rule.keeps(backup.created)) reasons.emplace_back(rule.name);
    }
  }
}

/// Keeps everything that a kept backup may depend on.
///
/// A backup that names no base needs the older backups of its series, back to a full backup. If the
/// backup is also not understood, its base may be in any series, so all series keep such a chain.
void keep_bases(Decisions& decisions) {
  std::set<std::string_view> named;
  for (const RetentionDecision& decision : decisions) {
    if (decision.is_kept()) named.insert(decision.backup.base);  // which may be newer
  }
  struct Chain {
    bool is_open = false;     ///< a kept backup needs the next older backup
    std::size_t orphans = 0;  ///< the value of `orphans` at the previous backup
  };
  std::map<std::string_view, Chain> chains;
  std::size_t orphans = 0;
  for (auto& [backup, reasons] : decisions) {
    if (reasons.empty() && named.contains(backup.key)) reasons.emplace_back("needed");
    if (backup.type == BackupType::wal) continue;
    Chain& chain = chains[backup.series];
    if (std::exchange(chain.orphans, orphans) != orphans) chain.is_open = true;
    if (reasons.empty() && chain.is_open) reasons.emplace_back("needed");
    if (backup.type == BackupType::full) chain.is_open = false;
    if (reasons.empty() || backup.type == BackupType::full) continue;
    if (!backup.base.empty()) {
      named.insert(backup.base);
    } else if (reasons.front() != "unknown") {
      chain.is_open = true;
    } else if (backup.type != BackupType::unknown ||
               backup.metadata.contains(kBackupTypeMetadata)) {
      ++orphans;
    }
  }
}

/// Keeps the write-ahead log that any kept backup may need. A backup also needs the log that was
/// written while the backup was taken, so only the log before an earlier full backup expires.
void keep_logs(Decisions& decisions) {
  std::map<std::string_view, WallTime> starts;  // of the log that each series keeps
  std::set<std::string_view> has_kept;
  for (const auto& [backup, reasons] : decisions | std::views::reverse) {
    const bool is_data = backup.type == BackupType::full || backup.type == BackupType::incremental;
    if (!is_data || has_kept.contains(backup.series)) continue;
    if (!reasons.empty()) {
      has_kept.insert(backup.series);
    } else if (backup.type == BackupType::full) {
      starts[backup.series] = backup.created;
    }
  }
  for (auto& [backup, reasons] : decisions) {
    if (reasons.empty() && backup.type == BackupType::wal &&
        backup.created >= starts[backup.series])
      reasons.emplace_back("needed");
  }
}

}  // namespace

std::string_view to_string(BackupType type) { return enum_name(type); }

Result<BackupType> parse_backup_type(std::string_view name) {
  return parse_enum<BackupType>("backup type", name);
}

std::vector<RetentionDecision> plan_retention(const RetentionPolicy& policy,
                                              std::vector<Backup> backups) {
  transfer::sort_backups(backups);
  Decisions decisions;
  for (Backup& backup : backups) decisions.push_back({std::move(backup)});
  keep_unknown(decisions);
  std::map<std::string_view, std::vector<RetentionDecision*>> by_series;
  for (RetentionDecision& decision : decisions) {
    if (!decision.is_kept() && decision.backup.type != BackupType::wal)
      by_series[decision.backup.series].push_back(&decision);
  }
  for (const auto& [name, series] : by_series) keep_by_rules(policy, series);
  keep_bases(decisions);
  keep_logs(decisions);
  return decisions;
}

Backup transfer::backup_of(const ObjectInfo& info, std::optional<WallTime> written,
                           BackupType default_type) {
  const auto field = [&user = info.metadata.user](const char* name) {
    const auto found = user.find(name);
    return found == user.end() ? std::nullopt : std::optional(found->second);
  };
  const auto type = field(kBackupTypeMetadata);
  const std::string folder = info.key.substr(0, info.key.rfind('/') + 1);
  Backup backup{
      .key = info.key,
      .size = info.size,
      .type = type ? parse_backup_type(*type).value_or(BackupType::unknown) : default_type,
      .base = field(kBackupBaseMetadata).value_or(""),
      .series = field(kBackupSeriesMetadata).value_or(folder),
      .metadata = info.metadata.user};
  if (backup.type == BackupType::wal) backup.base.clear();

  // The store's time is the last resort, because a copy made years later would look new.
  const auto noted = field(kBackupTimeMetadata);
  const std::optional<WallTime> taken = noted.and_then(parse_iso_time);
  // A new backup of an unchanged file has an old mtime, so a stated time takes precedence.
  std::optional<WallTime> created =
      taken ? taken : field(kModifiedMetadata).and_then(parse_modified);
  // `written` may be rounded down to whole seconds.
  if (written && (!created || *created >= *written + std::chrono::seconds(1))) created = written;
  backup.created = created.value_or(info.modified);
  // A time in the future would make every other backup look old.
  const bool is_in_future = created != written && backup.created > info.modified + days(1);
  const bool is_contradictory = backup.type == BackupType::full && !backup.base.empty();
  if ((noted && !taken) || is_in_future || is_contradictory) backup.type = BackupType::unknown;
  return backup;
}

void transfer::sort_backups(std::vector<Backup>& backups) {
  // Break ties by key: stores report whole seconds, and backup names are often sequential.
  const auto age = [](const Backup& backup) { return std::tie(backup.created, backup.key); };
  std::ranges::sort(backups, std::greater(), age);
}

}  // namespace godwit
