#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "world/context.h"

namespace godwit::transfer {

/// A bandwidth limit in bytes per second, by time of day (UTC). An empty timetable is unlimited.
///
/// Text forms: "10MiB" (all day), "off", or a schedule such as "08:00,1MiB 18:30,10MiB 23:00,off".
class BandwidthTimetable {
 public:
  /// Parses one of the text forms. Errors: invalid_argument.
  [[nodiscard]] static Result<BandwidthTimetable> parse(std::string_view text);
  /// Returns the limit at time `now`, or nullopt if unlimited.
  [[nodiscard]] std::optional<Bytes> at(WallTime now) const;
  [[nodiscard]] bool unlimited() const { return entries_.empty(); }

 private:
  struct Entry {
    Duration from{};  // since midnight
    std::optional<Bytes> limit;
  };
  std::vector<Entry> entries_;  // sorted; the last entry continues past midnight
};

/// A token bucket shared by all transfers of a sync run or to a target. Allows bursts of 100 ms at
/// the set rate. Use only on the event loop thread.
class BandwidthLimiter {
 public:
  BandwidthLimiter(World& world, BandwidthTimetable timetable);
  [[nodiscard]] bool unlimited() const { return timetable_.unlimited(); }
  /// Returns the current limit, or nullopt if there is none.
  [[nodiscard]] std::optional<Bytes> limit() const { return timetable_.at(world_.wall_now()); }
  /// Replaces the timetable. Transfers in flight follow the new limit within a second.
  void set(BandwidthTimetable timetable);
  /// Waits until `bytes` more bytes may be transferred. Waiters are served in FIFO order.
  [[nodiscard]] Task<void> take(const Context& context, Bytes bytes);

 private:
  World& world_;
  BandwidthTimetable timetable_;
  std::uint64_t changes_ = 0;  // calls of `set`
  MonoTime free_at_{};         // when the bytes granted so far will have been sent at the limit
};

}  // namespace godwit::transfer
