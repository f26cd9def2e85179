#pragma once

#include "world/time.h"

namespace godwit {

/// The moment `seconds` and `nanoseconds` after 1970. File systems and services know others than
/// WallTime, which reaches from 1677 to 2262: those become its first or its last second, the same
/// wherever they are met.
[[nodiscard]] constexpr WallTime wall_time(std::chrono::seconds seconds,
                                           std::chrono::nanoseconds nanoseconds) {
  constexpr auto kFirst = std::chrono::ceil<std::chrono::seconds>(Duration::min());
  constexpr auto kLast = std::chrono::floor<std::chrono::seconds>(Duration::max());
  if (seconds < kFirst) return WallTime(kFirst);
  if (seconds >= kLast) return WallTime(kLast);
  return WallTime(seconds + nanoseconds);
}

}  // namespace godwit
