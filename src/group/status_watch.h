#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "godwit/status.h"
#include "group/interface/events.h"

namespace godwit::group {

/// A threshold with hysteresis: fires once, and again only after the value has dropped to half.
class Alarm {
 public:
  /// Returns true if the alarm fires for this sample.
  [[nodiscard]] bool fires(std::uint64_t value, std::uint64_t limit) {
    const bool over = value > limit;
    const bool fires = over && !raised_;
    if (over || value <= limit / 2) raised_ = over;
    return fires;
  }

 private:
  bool raised_ = false;
};

/// The thresholds for the `lag_exceeded` and `queue_exceeded` events.
struct StatusLimits {
  Duration lag{};
  std::uint64_t queue = 0;
};

/// Emits events when a store's health changes or the store falls behind. Works from the output of
/// `status`, so events and status always agree, even in an idle group.
/// Thread safety: engine executor only.
class StatusWatch {
 public:
  /// `events` must outlive this object.
  explicit StatusWatch(Events& events) : events_(events) {}
  /// Emits events for the changes since the last call. Call about once per second.
  void check(const GroupStatus& status, const StatusLimits& limits);
  /// Like `check`, for the number of external deletes at `store` that await review.
  void check_held_removals(const std::string& store, std::uint64_t held);

 private:
  struct StoreState {
    Health health = Health::unknown;
    WallTime unreachable_since{};  ///< when the store became unhealthy; 1970 if it is not
    Alarm lag;
    Alarm queue;
    std::uint64_t put_back = 0;           ///< objects restored to the store, as of the last `check`
    std::uint64_t reported_put_back = 0;  ///< that count at the last `removals_undone` event
    WallTime reported_at{};
    bool has_held = false;
  };
  void check_health(const TargetStatus& store, WallTime now, StoreState& state);
  void check_undone_removals(const TargetStatus& store, WallTime now, StoreState& state);

  Events& events_;
  std::map<std::string, StoreState> stores_;
};

}  // namespace godwit::group
