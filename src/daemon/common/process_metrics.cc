#include "daemon/common/process_metrics.h"

#include <set>

#include "base/version.h"

namespace godwit::daemon {

using prometheus::Kind;
using prometheus::label;
using prometheus::MetricsWriter;

void add_process(MetricsWriter& out, const std::string& prefix, const ProcessState& process) {
  out.begin(prefix + "build_info", Kind::gauge, "Always 1; the version is a label.");
  out.value(label("version", kVersion), 1);
  out.begin(prefix + "ready", Kind::gauge, "1 if /readyz returns 200.");
  out.value("", process.is_ready ? 1 : 0);
  out.begin(prefix + "api_connections", Kind::gauge, "Connections to the API.");
  out.value("", double(process.connections));
}

void add_problems(MetricsWriter& out, const std::string& prefix, std::string_view group_label,
                  const std::vector<Attention>& problems) {
  std::set<std::string> series;
  for (const Attention& problem : problems) {
    series.insert(fmt::format(
        "{},{},{},{}{}", label("kind", problem.kind),
        label("severity", to_string(problem.severity)), label(group_label, problem.subject.group),
        label("target", problem.subject.target), problem.is_symptom ? ",symptom=\"true\"" : ""));
  }
  out.begin(prefix + "problem", Kind::gauge,
            "1 while the status reports a problem; otherwise absent.");
  for (const std::string& labels : series) out.value(labels, 1);
}

}  // namespace godwit::daemon
