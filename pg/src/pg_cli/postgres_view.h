#pragma once

#include <string>

#include "cli/common/format.h"
#include "godwit/postgres.h"

// Formats the status of a PostgreSQL cluster as text.
namespace godwit::pg {

/// Formats the alarms, followed by a table of the servers.
[[nodiscard]] std::string cluster_view(const postgres::ClusterStatus& status);
/// Formats a table of each standby's lag.
[[nodiscard]] std::string cluster_lag_view(const postgres::ClusterStatus& status);
/// Formats a cluster from the daemon's API: its leader, followed by a table of the servers.
[[nodiscard]] std::string served_cluster_view(const cli::ServiceJson& cluster);
/// Returns kDone if there is one primary and all servers are healthy, otherwise kDifferences.
[[nodiscard]] int exit_code_of(const postgres::ClusterStatus& status);

}  // namespace godwit::pg
