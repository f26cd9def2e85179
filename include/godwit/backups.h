#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "godwit/error.h"
#include "godwit/units.h"

// The life cycle of backups; see ReplicationManager. Any program can describe a backup, by storing
// the following user metadata with the object.
namespace godwit {

inline constexpr const char* kBackupTypeMetadata = "backup-type";      ///< a BackupType
inline constexpr const char* kBackupBaseMetadata = "backup-base";      ///< see `Backup::base`
inline constexpr const char* kBackupSeriesMetadata = "backup-series";  ///< see `Backup::series`
inline constexpr const char* kBackupTimeMetadata = "timestamp";        ///< ISO 8601; default: UTC

enum class BackupType : std::uint8_t {
  full,         ///< can be restored on its own
  incremental,  ///< can be restored only together with its base
  wal,          ///< a part of a database's write-ahead log
  unknown       ///< the metadata is missing or invalid; retention never deletes the object
};

/// Returns the name used in metadata, such as "incremental".
[[nodiscard]] std::string_view to_string(BackupType type);
/// Errors: invalid_argument, with the closest valid name.
[[nodiscard]] Result<BackupType> parse_backup_type(std::string_view name);

/// An object, seen as a backup.
struct Backup {
  std::string key;
  Bytes size = 0;
  /// The metadata's `timestamp`, or else its `mtime`, but never after the write through godwit.
  /// Without any of these, the store's time.
  WallTime created{};
  BackupType type = BackupType::unknown;
  /// The key of the backup on which this backup builds. If empty, an incremental backup depends on
  /// all earlier backups of its series, back to the previous full backup. Empty for `wal`.
  std::string base = {};
  /// Names the source, such as a database. Retention treats each series separately. The default is
  /// the key's folder.
  std::string series = {};
  std::map<std::string, std::string> metadata = {};  ///< all user metadata
};

/// Selects backups. Every field that is set must match.
struct BackupQuery {
  std::string prefix = {};
  std::optional<BackupType> type = {};
  std::optional<WallTime> since = {};  ///< inclusive
  std::optional<WallTime> until = {};  ///< exclusive
  std::stop_token stop = {};           ///< ends the call with `cancelled`
};

/// Retention rules, as in restic and borg. A backup is kept if any rule selects it. Periods are
/// calendar periods in UTC. Periods without a backup do not count, so no more backups expire once
/// new backups stop.
struct RetentionPolicy {
  std::uint64_t last = 0;     ///< keep this many of the newest backups
  std::uint64_t hourly = 0;   ///< keep the newest backup in each of this many hours
  std::uint64_t daily = 0;    ///< likewise for days
  std::uint64_t weekly = 0;   ///< likewise for weeks, starting on Monday
  std::uint64_t monthly = 0;  ///< likewise for months
  std::uint64_t yearly = 0;   ///< likewise for years
  Duration within{};          ///< keep all backups within this time of the newest

  /// Returns true if no rule is set, so that only the newest backup would be kept.
  [[nodiscard]] bool keeps_nothing() const { return *this == RetentionPolicy(); }
  bool operator==(const RetentionPolicy&) const = default;
};

struct RetentionOptions {
  /// Only backups below this prefix are examined, so it must also cover those that depend on them.
  std::string prefix = {};
  bool dry_run = false;  ///< decide, but delete nothing
  /// The type of objects whose metadata names none. Use `full` for a folder of plain dumps.
  BackupType default_type = BackupType::unknown;
  std::stop_token stop = {};  ///< ends the call with `cancelled`
};

/// The fate of one backup.
struct RetentionDecision {
  Backup backup;
  /// Why the backup is kept: the names of rules, "newest", "needed" by a kept backup, or "unknown".
  std::vector<std::string> reasons = {};

  [[nodiscard]] bool is_kept() const { return !reasons.empty(); }
};

/// Decides which backups to keep, and returns all of them, newest first. Deleting in that order
/// never leaves a backup without its base.
///
/// The rules select among the full and incremental backups of each series. Also kept are:
/// - the newest backup and the newest full backup of each series;
/// - every backup of unknown type, and every incremental backup whose base is missing or newer;
/// - everything that a kept backup depends on;
/// - the write-ahead log since the full backup that precedes the oldest kept backup of the series.
///
/// Performs no I/O, and does not read the clock. Thread-safe.
[[nodiscard]] std::vector<RetentionDecision> plan_retention(const RetentionPolicy& policy,
                                                            std::vector<Backup> backups);

}  // namespace godwit
