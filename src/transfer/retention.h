#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "store/object.h"

namespace godwit::transfer {

/// Retention rules for a series of backup objects, as in restic and borg. A backup is kept if any
/// rule selects it. Periods are calendar periods in UTC. Periods without a backup do not count, so
/// no more backups expire once new backups stop.
struct Retention {
  std::uint64_t last = 0;     ///< keep this many of the newest backups
  std::uint64_t hourly = 0;   ///< keep the newest backup in each of this many hours
  std::uint64_t daily = 0;    ///< likewise for days
  std::uint64_t weekly = 0;   ///< likewise for weeks, starting on Monday
  std::uint64_t monthly = 0;  ///< likewise for months
  std::uint64_t yearly = 0;   ///< likewise for years
  Duration within{};          ///< keep all backups within this time of the newest

  /// Returns true if no rule is set, so that only the newest backup would be kept.
  [[nodiscard]] bool keeps_nothing() const { return *this == Retention(); }
  bool operator==(const Retention&) const = default;
};

struct Retained {
  ListEntry backup;
  std::vector<std::string> reasons;  ///< matching rules, such as "daily"; empty means delete
};

/// Applies the rules and returns all backups, newest first. The newest is always kept.
[[nodiscard]] std::vector<Retained> apply(const Retention& retention,
                                          std::vector<ListEntry> backups);

}  // namespace godwit::transfer
