#pragma once

#include <string>
#include <vector>

#include "daemon/common/json.h"
#include "daemon/monitoring/incidents.h"
#include "daemon/monitoring/node_state.h"
#include "gateway/protocol/access_record.h"
#include "godwit/status.h"

namespace godwit::daemon {

/// The data from which one group's Prometheus metrics are rendered.
struct GroupMetricsInput {
  GroupStatus status;
  ReplicationMetrics metrics;
  Json last_drill;          ///< from `DrillRecord::last`
  std::string labels = {};  ///< further labels, each after a comma
};

/// The data from which the process-wide Prometheus metrics are rendered.
struct ProcessMetricsInput {
  bool ready = false;
  std::size_t connections = 0;
  std::size_t jobs_running = 0;
  std::map<std::string, gateway::RequestMetrics> s3 = {};  ///< by their further labels
  std::vector<bool> open_shards = {};  ///< empty without shards and standby nodes
  NodeState node = {};
  std::uint64_t traces_exported = 0;  ///< see ExportCounts
  std::uint64_t traces_dropped = 0;
  std::vector<Attention> problems = {};  ///< of all groups, open or not
  std::map<std::string, std::vector<IncidentReport>> incidents = {};  ///< by group
};

/// Renders all metrics in the Prometheus text format (version 0.0.4). A non-empty `alias` adds four
/// series per target, named `alias` followed by lag_seconds, queue_size, success and total.
[[nodiscard]] std::string metrics_text(const std::vector<GroupMetricsInput>& groups,
                                       const ProcessMetricsInput& process,
                                       const std::string& alias);

}  // namespace godwit::daemon
