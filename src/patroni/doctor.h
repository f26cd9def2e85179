#pragma once

#include <vector>

#include "patroni/state.h"
#include "postgres/doctor.h"
#include "world/time.h"

namespace godwit::patroni {

/// What experience says of how Patroni is set up and stands; what is well too. Pure.
[[nodiscard]] std::vector<postgres::Finding> judge(const State& state, WallTime now);

/// How much of what was acknowledged a failover may lose, in words; "": nothing.
[[nodiscard]] std::string possible_loss(const State& state);

}  // namespace godwit::patroni
