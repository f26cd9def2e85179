#pragma once

#include "world/time.h"

namespace godwit {

/// Converts a Unix time to a WallTime. File systems and services can report times outside
/// WallTime's range (1677 to 2262); such times are clamped to the first or last second.
[[nodiscard]] constexpr WallTime wall_time(std::chrono::seconds seconds,
                                           std::chrono::nanoseconds nanoseconds) {
  constexpr auto kFirst = std::chrono::ceil<std::chrono::seconds>(Duration::min());
  constexpr auto kLast = std::chrono::floor<std::chrono::seconds>(Duration::max());
  if (seconds < kFirst) return WallTime(kFirst);
  if (seconds >= kLast) return WallTime(kLast);
  return WallTime(seconds + nanoseconds);
}

}  // namespace godwit
