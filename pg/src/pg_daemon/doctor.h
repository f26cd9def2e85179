#pragma once

#include <string>
#include <vector>

#include "daemon/common/checks.h"
#include "patroni/managed_cluster.h"
#include "pg_config/config.h"

// Checks the daemon's clusters against best practices. Does no I/O.
namespace godwit::pg {

/// The inputs for checking a cluster.
struct ClusterFacts {
  std::string name;
  patroni::Status status;
  std::string failure = {};  ///< why this node does not serve the cluster; empty if it does
};

/// Appends the results of all checks of `cluster`, including passes.
void check_cluster(const ClusterFacts& cluster, WallTime now,
                   std::vector<daemon::CheckResult>& results);

/// Returns a warning for each cluster whose etcd is on another host and lacks TLS or credentials.
[[nodiscard]] std::vector<daemon::CheckResult> find_open_etcds(const Config& config);

}  // namespace godwit::pg
