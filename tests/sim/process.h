#pragma once

#include <cstdint>

#include "support/sim/sim_disk.h"

namespace godwit::sim {

/// A simulated process that crashes at a chosen step.
struct Process {
  bool dead = false;
  std::uint64_t steps = 0;
  std::uint64_t dies_at = 0;  ///< the step of the crash; 0 means never
  Crash dies_by = Crash::process;

  /// Advances one step. Returns true if the process crashes at this step.
  [[nodiscard]] bool step() {
    if (dead || ++steps != dies_at) return false;
    return dead = true;
  }
};

}  // namespace godwit::sim
