#pragma once

#include <cstdint>

#include "world/time.h"

namespace godwit {

/// Shortens `period` by 10%, the largest assumed difference between the rates of two clocks.
[[nodiscard]] constexpr Duration less_drift(Duration period) { return period * 9 / 10; }
/// Returns the period that `less_drift` shortens to `period`.
[[nodiscard]] constexpr Duration plus_drift(Duration period) { return period * 10 / 9; }

/// A point in time on the monotonic clock of one process. A reboot resets that clock.
struct ClockReading {
  std::uint64_t process = 0;  ///< random, chosen when the process opens the group
  Duration time{};            ///< since the clock's zero point
};

/// The monotonic clock of another node, as of the last reading that the node has sent.
struct RemoteClock {
  ClockReading reading = {};
  MonoTime arrival{};  ///< when the reading arrived, on this node's clock

  /// Returns a time that the other clock will have reached when this node's clock shows `local`.
  [[nodiscard]] ClockReading no_later_than(MonoTime local) const {
    return {.process = reading.process, .time = reading.time + less_drift(local - arrival)};
  }
};

}  // namespace godwit
