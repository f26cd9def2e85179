#pragma once

#include <string>
#include <vector>

#include "godwit/status.h"
#include "patroni/managed_cluster.h"
#include "service/json.h"

namespace godwit::service {

/// What one group tells for metrics.
struct GroupFigures {
  GroupStatus status;
  ReplicationMetrics metrics;
  bool scan_in_trouble = false;  ///< see Changes::trouble
  Json last_drill;               ///< as DrillRecord::last
};

/// What one cluster of PostgreSQL servers tells for metrics.
struct PostgresFigures {
  std::string name;
  patroni::Status status;
};

/// What the process tells of itself.
struct ProcessFigures {
  bool ready = false;
  std::size_t connections = 0;
  std::size_t jobs_running = 0;
};

/// Prometheus's text format (version 0.0.4). With an `alias` there are four series more for each
/// target: ALIASlag_seconds, ALIASqueue_size, ALIASsuccess, ALIAStotal.
/// Cost: linear in the number of targets.
[[nodiscard]] std::string metrics_text(const std::vector<GroupFigures>& groups,
                                       const std::vector<PostgresFigures>& clusters,
                                       const ProcessFigures& process, const std::string& alias);

}  // namespace godwit::service
