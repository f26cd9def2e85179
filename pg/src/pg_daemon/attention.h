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

/// The kinds of problem. Each has a row in attention.cc.
BOOST_DEFINE_FIXED_ENUM_CLASS(Problem, std::uint8_t, opening, not_served, incident, no_leader, etcd,
                              alarm, failover_paused, server_unhealthy, access_log)

/// Returns an occurrence of `kind`, with the table's severity, consequence and remedy.
[[nodiscard]] daemon::Attention describe(Problem kind, const daemon::ProblemSubject& subject,
                                         std::string message);

/// Returns the problems of a cluster that this node serves. Those that an open incident explains
/// are marked as symptoms.
[[nodiscard]] std::vector<daemon::Attention> attention_of(const std::string& name,
                                                          const patroni::Status& status);

}  // namespace godwit::pg
