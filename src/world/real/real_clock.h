#pragma once

#include <chrono>

#include "world/time.h"

namespace godwit {

/// The machine's clock, for what blocks its caller's thread and so has no World.
[[nodiscard]] inline MonoTime real_mono_now() {
  return MonoTime(std::chrono::steady_clock::now().time_since_epoch());
}

}  // namespace godwit
