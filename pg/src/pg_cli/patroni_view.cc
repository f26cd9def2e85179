#include "pg_cli/patroni_view.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/bytes.h"
#include "base/duration.h"
#include "cli/common/exit_code.h"
#include "cli/common/json_fields.h"
#include "patroni/doctor.h"

namespace godwit::pg {

using namespace cli;

namespace {

using patroni::Candidate;

/// The reason that PostgreSQL records for an ordinary promotion.
constexpr const char* kOrdinaryPromotion = "no recovery target specified";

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

ServiceJson history_json(const patroni::State& state, const std::vector<patroni::Drill>& drills) {
  ServiceJson history = ServiceJson::array();
  for (const patroni::Promotion& each : state.history) {
    const std::uint32_t timeline = each.timeline + 1;
    const auto drill = std::ranges::find(drills, timeline, &patroni::Drill::timeline);
    const bool is_drill = drill != drills.end();
    ServiceJson seconds;
    if (is_drill) seconds = seconds_of(drill->outage);
    const std::string why = each.why == kOrdinaryPromotion ? "promotion" : each.why;
    history.push_back({{"timeline", timeline},
                       {"time", each.when},
                       {"leader", each.leader},
                       {"why", is_drill ? "drill" : why},
                       {"seconds", std::move(seconds)}});
  }
  return history;
}

std::string history_view(const ServiceJson& history) {
  std::vector<std::vector<std::string>> rows{{"TIMELINE", "SINCE", "LEADER", "WHY", "SECONDS"}};
  for (const ServiceJson& each : history) {
    rows.push_back({each["timeline"].dump(), text_of(each, "time").substr(0, 19),
                    text_of(each, "leader"), text_of(each, "why"),
                    each["seconds"].is_null() ? "-" : each["seconds"].dump()});
  }
  return table(rows);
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
