#pragma once

#include <sys/random.h>

#include <cerrno>
#include <chrono>
#include <cstddef>
#include <exception>
#include <span>

#include "godwit/units.h"

// The sources of RealWorld, for the few public value types that have no World. Thread-safe.
namespace godwit {

[[nodiscard]] inline WallTime system_time() {
  return std::chrono::time_point_cast<Duration>(std::chrono::system_clock::now());
}

inline void fill_from_system_random(std::span<std::byte> into) {
  while (!into.empty()) {
    const ssize_t count = ::getrandom(into.data(), into.size(), 0);
    if (count < 0 && errno != EINTR) std::terminate();
    if (count > 0) into = into.subspan(static_cast<std::size_t>(count));
  }
}

}  // namespace godwit
