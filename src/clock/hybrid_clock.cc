#include "clock/hybrid_clock.h"

#include <fmt/format.h>

#include <algorithm>

namespace godwit {

HybridTime HybridTime::at(WallTime time) {
  const auto milliseconds =
      std::chrono::floor<std::chrono::milliseconds>(time.time_since_epoch()).count();
  return {static_cast<std::uint64_t>(std::max<std::int64_t>(milliseconds, 0)) << kCounterBits};
}

WallTime HybridTime::wall() const {
  return WallTime(std::chrono::milliseconds(value >> kCounterBits));
}

// The low 16 bits count ticks within a millisecond. An overflow advances the millisecond.
HybridTime HybridClock::tick(WallTime now) {
  last_ = std::max(HybridTime::at(now), HybridTime{last_.value + 1});
  return last_;
}

Result<void> HybridClock::observe(HybridTime remote, WallTime now) {
  // An old timestamp cannot move the clock, so accept it even if it is ahead of the wall clock.
  if (remote <= last_) return {};
  if (remote.wall() > now + max_drift_) {
    return fail(
        Error(
            Code::precondition_failed,
            fmt::format("a remote timestamp is {} ahead of the local clock; at most {} is accepted",
                        format_duration(remote.wall() - now), format_duration(max_drift_)))
            .with_hint("synchronize the clocks of both machines"));
  }
  last_ = remote;
  return {};
}

}  // namespace godwit
