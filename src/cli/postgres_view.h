#pragma once

#include <string>

#include "godwit/postgres.h"

// What people see of a cluster of PostgreSQL servers. Pure.
namespace godwit::cli {

/// Alarms first, then a table of the servers.
[[nodiscard]] std::string cluster_view(const postgres::ClusterStatus& status);
/// A line for each standby: how much it lags.
[[nodiscard]] std::string cluster_lag_view(const postgres::ClusterStatus& status);
/// kDone: there is one primary, and all servers are healthy; else kDifferences.
[[nodiscard]] int exit_code_of(const postgres::ClusterStatus& status);

}  // namespace godwit::cli
