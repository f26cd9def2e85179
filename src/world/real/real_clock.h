#pragma once

#include <chrono>

#include "world/time.h"

namespace godwit {

/// Reads the real monotonic clock. For blocking code that never runs under the simulated clock.
[[nodiscard]] inline MonoTime real_mono_now() {
  return MonoTime(std::chrono::steady_clock::now().time_since_epoch());
}

}  // namespace godwit
