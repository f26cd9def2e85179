#pragma once

#include <optional>
#include <string>
#include <vector>

#include "daemon/common/shapes.h"
#include "patroni/managed_cluster.h"

// Human-readable descriptions of a PostgreSQL cluster's status.
namespace godwit::pg {

/// Returns the amount of WAL that a failover would lose because no standby has it. Returns 0 under
/// synchronous replication, and nullopt if unknown.
[[nodiscard]] std::optional<Bytes> wal_at_risk(const patroni::Status& status);

/// Returns the cluster's problems. Kinds: "etcd", "etcd_member", "no_leader", "alarm",
/// "failover_paused", "away".
[[nodiscard]] std::vector<daemon::Attention> attention_of(const std::string& name,
                                                          const patroni::Status& status);

}  // namespace godwit::pg
