#pragma once

#include <string>

#include "cli/common/format.h"
#include "godwit/postgres.h"

// Formats the status of a PostgreSQL cluster as text.
namespace godwit::pg {

/// Formats the alarms, followed by a table of the servers. `upstream` is what a standby cluster
/// follows, and otherwise empty.
[[nodiscard]] std::string cluster_view(const postgres::ClusterStatus& status,
                                       const std::string& upstream = "");
/// Formats a table of each standby's lag.
[[nodiscard]] std::string cluster_lag_view(const postgres::ClusterStatus& status);
/// Formats a cluster from the daemon's API: its leader, followed by a table of the servers.
[[nodiscard]] std::string served_cluster_view(const cli::ServiceJson& cluster);
/// Returns kDone if all servers are healthy and there is one primary, otherwise kDifferences. A
/// standby cluster, which has an `upstream`, needs no primary.
[[nodiscard]] int exit_code_of(const postgres::ClusterStatus& status,
                               const std::string& upstream = "");

}  // namespace godwit::pg
