#pragma once

#include "sim/swarm/run.h"

namespace godwit::swarm {

/// Runs a plan with `Ingredient::owners`: clients use all shards of a Fleet through all nodes,
/// while one node after another fails. Checks that:
///
/// 1. every key is linearizable, and no failed write overtakes a later one (G1 and G2);
/// 2. after the fault of one node, every shard accepts writes within 8 seconds, without a failover;
/// 3. after each fault, the shards are balanced again, and in the end all stores agree.
[[nodiscard]] Report run_with_owners(const Plan& plan, Detail detail);

}  // namespace godwit::swarm
