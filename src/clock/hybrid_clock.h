#pragma once

#include <algorithm>

#include "base/duration.h"
#include "base/result.h"
#include "godwit/version.h"
#include "world/time.h"

namespace godwit {

/// A hybrid logical clock (Kulkarni et al., "Logical Physical Clocks", 2014).
///
/// Each `tick` is later than all earlier ticks and all observed timestamps, even if the wall clock
/// steps back. Timestamps more than `max_drift` in the future are rejected, so that one bad clock
/// cannot win every conflict. To stay monotonic across restarts, the owner must persist an upper
/// bound before publishing a tick above the previous bound, and pass that bound to the constructor.
/// Thread safety: use from a single executor.
class HybridClock {
 public:
  /// All ticks will be later than `floor`, a saved upper bound on the previous process's ticks.
  HybridClock(Duration max_drift, HybridTime floor) : max_drift_(max_drift), last_(floor) {}

  /// Returns a timestamp later than all earlier ones. See the class comment for restarts.
  [[nodiscard]] HybridTime tick(WallTime now);
  /// Advances the clock so that later ticks follow `remote`, a timestamp from another clock.
  /// Errors: precondition_failed if `remote` is more than `max_drift` ahead of `now` and also later
  /// than `last()`. An earlier timestamp cannot move the clock and is always accepted.
  [[nodiscard]] Result<void> observe(HybridTime remote, WallTime now);
  /// Advances the clock to `floor`, a locally persisted bound, without the drift check.
  void raise(HybridTime floor) { last_ = std::max(last_, floor); }
  [[nodiscard]] HybridTime last() const { return last_; }

 private:
  Duration max_drift_;
  HybridTime last_;
};

}  // namespace godwit
