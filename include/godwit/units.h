#pragma once

#include <chrono>
#include <cstdint>

namespace godwit {

/// A size, offset or limit in bytes. Use `std::optional`, never -1, for an unknown value.
using Bytes = std::uint64_t;

inline constexpr Bytes kKiB = 1024;
inline constexpr Bytes kMiB = 1024 * kKiB;
inline constexpr Bytes kGiB = 1024 * kMiB;
inline constexpr Bytes kTiB = 1024 * kGiB;

using Duration = std::chrono::nanoseconds;

/// A UTC wall-clock time, as used by stores and in output. Not monotonic.
using WallTime = std::chrono::sys_time<Duration>;

}  // namespace godwit
