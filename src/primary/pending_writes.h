#pragma once

#include <deque>

#include "replica/log/rows.h"
#include "world/time.h"

namespace godwit::log {

/// The record in which a process that serves all stores keeps the group's state.
inline constexpr std::string_view kStateRecord = ".godwit/system/state";

/// Returns true if `row` is a user's change, and not godwit's own bookkeeping.
[[nodiscard]] bool is_users_change(const format::Row& row);

/// Counts the users' writes among the entries missing at a target, in bounded memory.
class PendingWrites {
 public:
  /// The first call of `add` has the entry after `index`. An earlier entry is ignored.
  explicit PendingWrites(std::uint64_t index) : dropped_(index), last_(index) {}

  void add(const format::Entry& entry, MonoTime now);
  /// Forgets the entries up to `index`, which the target has.
  void drop_through(std::uint64_t index);

  /// Returns the last entry that this object does not know.
  [[nodiscard]] std::uint64_t dropped() const { return dropped_; }
  /// Returns the number of known entries that are no users' writes.
  [[nodiscard]] std::uint64_t own_entries() const { return last_ - dropped_ - writes_; }
  /// Returns the age of the oldest known write, to a tenth of a second, or 0.
  [[nodiscard]] Duration age(MonoTime now) const {
    return runs_.empty() ? Duration() : now - runs_.front().begun;
  }

 private:
  /// Consecutive entries that count as writes.
  struct Run {
    std::uint64_t first = 0;
    std::uint64_t last = 0;
    MonoTime begun;
  };

  std::uint64_t dropped_;
  std::uint64_t last_;
  std::uint64_t writes_ = 0;  ///< in `runs_`
  std::deque<Run> runs_;
};

}  // namespace godwit::log
