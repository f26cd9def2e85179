#pragma once

#include <string>
#include <vector>

#include "daemon/json.h"
#include "godwit/status.h"
#include "patroni/managed_cluster.h"

namespace godwit::daemon {

/// The metric inputs of one group.
struct GroupMetricsInput {
  GroupStatus status;
  ReplicationMetrics metrics;
  bool scan_failing = false;  ///< scans for external changes keep failing
  Json last_drill;            ///< from `DrillRecord::last`
};

/// The metric inputs of one PostgreSQL cluster.
struct PostgresMetricsInput {
  std::string name;
  patroni::Status status;
};

/// The metric inputs of the process.
struct ProcessMetricsInput {
  bool ready = false;
  std::size_t connections = 0;
  std::size_t jobs_running = 0;
};

/// Renders all metrics in the Prometheus text format (version 0.0.4). A non-empty `alias` adds four
/// series per target: ALIASlag_seconds, ALIASqueue_size, ALIASsuccess and ALIAStotal.
[[nodiscard]] std::string metrics_text(const std::vector<GroupMetricsInput>& groups,
                                       const std::vector<PostgresMetricsInput>& clusters,
                                       const ProcessMetricsInput& process,
                                       const std::string& alias);

}  // namespace godwit::daemon
