#pragma once

#include <string>
#include <vector>

#include "base/metrics_writer.h"
#include "daemon/common/problem_table.h"

namespace godwit::daemon {

inline constexpr const char* kMetricsMediaType = "text/plain; version=0.0.4; charset=utf-8";

struct ProcessState {
  bool is_ready = false;
  std::size_t connections = 0;
};
/// Writes the metrics that all daemons have. Their names start with `prefix`.
void add_process(prometheus::MetricsWriter& out, const std::string& prefix,
                 const ProcessState& process);
/// Writes the gauge `prefix` + "problem". `group_label` is the label for a group or a cluster.
void add_problems(prometheus::MetricsWriter& out, const std::string& prefix,
                  std::string_view group_label, const std::vector<Attention>& problems);

}  // namespace godwit::daemon
