#pragma once

#include <cstdint>

#include "world/sim/sim_disk.h"

namespace godwit::sim {

/// One process, and when it dies.
struct Process {
  bool dead = false;
  std::uint64_t steps = 0;
  std::uint64_t dies_at = 0;  ///< step; 0: never
  Crash dies_by = Crash::process;

  /// Whether it dies in this one.
  [[nodiscard]] bool step() {
    if (dead || ++steps != dies_at) return false;
    return dead = true;
  }
};

}  // namespace godwit::sim
