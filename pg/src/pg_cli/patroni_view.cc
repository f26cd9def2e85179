#include "pg_cli/patroni_view.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/bytes.h"
#include "base/duration.h"
#include "cli/common/exit_code.h"
#include "cli/common/json_fields.h"
#include "cli/common/layout.h"
#include "cli/common/status_view.h"
#include "patroni/doctor.h"
#include "pg_daemon/shapes.h"

namespace godwit::pg {

using namespace cli;

namespace {

using patroni::Candidate;

/// Formats a record like `cli::status_view`, with `heading` in the first column.
std::string incident_view(const ServiceJson& incident, std::string_view heading,
                          const std::string& subject) {
  constexpr std::size_t kIndent = 11;
  const std::string title =
      fmt::format("{:{}}{}: {}", heading, kIndent, subject, text_of(incident, "summary"));
  std::string text =
      wrap_line(title, kIndent) + labelled_lines(incident, {"when", "cause", "lost", "risk"});
  for (const ServiceJson& step : list_of(incident, "steps")) {
    text += wrap_line(fmt::format("{:{}}do: {}", "", kIndent, text_of(step, "text")), kIndent + 4);
  }
  return text;
}

double seconds_of(Duration duration) {
  return std::chrono::duration<double>(std::chrono::round<std::chrono::milliseconds>(duration))
      .count();
}

}  // namespace

ServiceJson plan_json(const patroni::State& state, const std::vector<Candidate>& candidates) {
  ServiceJson standbys = ServiceJson::array();
  for (const Candidate& each : candidates) {
    ServiceJson lag;
    if (each.lag) lag = *each.lag;
    standbys.push_back(
        {{"name", each.name}, {"lag_bytes", std::move(lag)}, {"why_not", each.obstacle}});
  }
  return {{"leader", state.leader},
          {"synchronous", to_string(state.synchronous)},
          {"standbys", std::move(standbys)}};
}

std::string plan_view(const patroni::State& state, const std::vector<Candidate>& candidates) {
  std::vector<std::vector<std::string>> rows{{"STANDBY", "MISSING", "COULD TAKE OVER"}};
  for (const Candidate& each : candidates) {
    rows.push_back({each.name, each.lag ? format_bytes(*each.lag) : "unknown",
                    each.obstacle.empty() ? "yes" : "no: " + each.obstacle});
  }
  const std::string loss = patroni::possible_loss(state);
  return fmt::format("{} is the leader.\n{}{}", state.leader, table(rows),
                     loss.empty() ? "" : fmt::format("A failover may lose {}.\n", loss));
}

ServiceJson incidents_json(const std::vector<patroni::Incident>& incidents) {
  return JsonValue::list_of(incidents, incident_shape).json;
}

std::string history_view(const ServiceJson& incidents) {
  std::string text;
  for (const ServiceJson& each : incidents) {
    text += incident_view(each, text_of(each, "state") == "open" ? "INCIDENT" : "EARLIER",
                          "incident " + count_text(each, "id"));
  }
  return text.empty() ? "No incident has been recorded.\n" : text;
}

std::string recent_incidents_view(const ServiceJson& incidents, const std::string& cluster) {
  std::string text;
  for (auto each = incidents.rbegin(); each != incidents.rend(); ++each) {
    const std::string state = text_of(*each, "state");
    if (state == "closed") continue;
    text += incident_view(*each, state == "open" ? "INCIDENT" : "EARLIER", cluster);
  }
  return text.empty() ? "" : text + "\n";
}

ServiceJson drill_json(const postgres::DrillReport& report) {
  return {{"before", report.before},     {"after", report.after},
          {"timeline", report.timeline}, {"seconds", seconds_of(report.outage)},
          {"commits", report.commits},   {"lost_commits", report.lost}};
}

std::string drill_view(const postgres::DrillReport& report) {
  const std::string outage = format_duration(report.outage);
  const std::string recovery =
      report.after == report.before
          ? fmt::format("It recovered after {} without a failover", outage)
          : fmt::format("{} accepted the next commit after {}", report.after, outage);
  return fmt::format("{} was crashed. {}.\n{} of {} acknowledged commits were lost.\n",
                     report.before, recovery, report.lost, report.commits);
}

int exit_code_of(const postgres::DrillReport& report) {
  if (report.lost > 0) return kDifferences;
  return report.after == report.before ? kPartial : kDone;
}

}  // namespace godwit::pg
