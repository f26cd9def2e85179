#pragma once

#include <string>
#include <vector>

#include "base/metrics_writer.h"
#include "godwit/status.h"

namespace godwit::prometheus {

/// The values from which one group's metrics are derived.
struct GroupSample {
  const GroupStatus& status;
  const ReplicationMetrics& metrics;
  std::string labels = {};  ///< further labels, each after a comma
};

/// Writes the metrics of groups and their targets, which the daemon and the libraries share.
/// See `to_prometheus` for `alias`.
void add_groups(MetricsWriter& out, const std::vector<GroupSample>& groups,
                const std::string& alias);

}  // namespace godwit::prometheus
