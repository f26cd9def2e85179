#pragma once

#include "godwit/status.h"
#include "primary/replica_set.h"

namespace godwit::log {

/// Returns the part of a group's status that concerns the primary, the targets and failovers.
[[nodiscard]] GroupStatus status_of(World& world, ReplicaSet& stores);

/// Sets the fields of `all` about the replication to the targets in `status`.
void add_target_metrics(const GroupStatus& status, ReplicaSet& stores, ReplicationMetrics& all);

}  // namespace godwit::log
