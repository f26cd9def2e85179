#pragma once

#include <vector>

#include "patroni/state.h"
#include "postgres/doctor.h"
#include "world/time.h"

namespace godwit::patroni {

/// Checks Patroni's configuration and state against best practices. Includes passes. Does no I/O.
[[nodiscard]] std::vector<postgres::Finding> judge(const State& state, WallTime now);

/// Describes how much acknowledged data a failover could lose. Returns "" if none.
[[nodiscard]] std::string possible_loss(const State& state);

}  // namespace godwit::patroni
