#include "daemon/monitoring/incidents.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <ranges>
#include <utility>

#include "base/duration.h"
#include "base/timestamp.h"
#include "coordination/incident_watch.h"

namespace godwit::daemon {
namespace {

/// The status shows a failover or a long outage for this long after its end.
constexpr Duration kRecentIncident = std::chrono::hours(24);
constexpr Duration kLongOutage = std::chrono::minutes(5);
/// A failover pages for this long even if the former primary is back, so that no alert misses it.
constexpr Duration kFailoverAlert = std::chrono::minutes(15);
constexpr std::string_view kIncidentTime = "%Y-%m-%d %H:%M:%SZ";

std::string span_text(WallTime start, WallTime end) {
  using std::chrono::seconds;
  return format_duration(std::max(std::chrono::ceil<seconds>(end - start), seconds(1)));
}

std::string when_text(const Incident& incident, WallTime now) {
  if (incident.began == WallTime()) return "now";
  std::string text = fmt::format("{}, {} ago", format_time(kIncidentTime, incident.began),
                                 span_text(incident.began, now));
  if (incident.kind == IncidentKind::failover && incident.moved > incident.began)
    text += fmt::format("; the failover came {} later", span_text(incident.began, incident.moved));
  if (incident.kind != IncidentKind::switchover && incident.ended)
    text += "; over after " + span_text(incident.began, *incident.ended);
  return text;
}

std::string summary_text(const Incident& incident, const GroupStatus& status) {
  if (incident.kind != IncidentKind::outage) {
    const char* const how = incident.kind == IncidentKind::failover ? "failed" : "was switched";
    return fmt::format("the primary {} over from {} to {}", how, incident.store,
                       incident.successor);
  }
  if (incident.ended) return incident.store + " was unavailable";
  if (std::ranges::count(outages_in(status), incident.store, &Incident::store) == 0)
    return incident.store + " was unavailable, and is not in sync yet";
  return (incident.store == status.primary ? "the primary " : "") + incident.store +
         " is unavailable";
}

/// Returns true if `failover` has promoted the store of `outage` before that store was in sync.
bool cuts_short(const Incident& failover, const Incident& outage) {
  return failover.kind == IncidentKind::failover && outage.kind == IncidentKind::outage &&
         failover.successor == outage.store && outage.began < failover.moved &&
         failover.moved <= outage.ended.value_or(WallTime::max());
}

std::string outage_loss_text(const Incident& outage, const GroupStatus& status) {
  const std::string& store = outage.store;
  const auto is_cause = [&outage](const Incident& each) { return cuts_short(each, outage); };
  if (std::ranges::any_of(status.incidents, is_cause))
    return fmt::format("see the failover to {}, which came before it was in sync", store);
  if (outage.ended) return "this outage gave up no write";
  if (status.primary.empty()) {
    return fmt::format("nothing if {0} returns; until then, writes that only {0} has are missing",
                       store);
  }
  if (store == status.primary) {
    return fmt::format(
        "nothing if {} returns with its data; `godwit failover` shows what a failover would lose",
        store);
  }
  if (status.primary_health == Health::unhealthy)
    return fmt::format("nothing yet, but a failover to {} loses the writes that it missed", store);
  return fmt::format("nothing; the primary {} has not been replaced", status.primary);
}

/// Describes the writes that `failover` may have lost.
std::string exposed_writes(const Incident& failover, const IncidentLog& log) {
  if (failover.recovery_point)
    return "the writes after the recovery point " + timestamp(*failover.recovery_point);
  const auto outage = std::ranges::find_if(log, std::bind_front(cuts_short, std::cref(failover)));
  if (outage == log.end()) return fmt::format("the writes that only {} had", failover.store);
  return fmt::format("the writes since {} became unavailable, at about {}", outage->store,
                     format_time(kIncidentTime, outage->began));
}

/// Says "nothing" only if that is proven, and gives a count as a lower bound, because it can grow.
std::string failover_loss_text(const Incident& failover, const IncidentLog& log, Mode mode) {
  const std::string& store = failover.store;
  if (failover.is_lossless) {
    return fmt::format("nothing; {} took over with every acknowledged {}write", failover.successor,
                       mode == Mode::async ? "" : fmt::format("{} ", to_string(mode)));
  }
  const std::string exposed = exposed_writes(failover, log);
  const std::uint64_t count = failover.lost_writes;
  const std::string found = fmt::format("at least {} {}", count, count == 1 ? "write" : "writes");
  if (!failover.ended && count == 0)
    return fmt::format("{}; their number is unknown until {} is back", exposed, store);
  if (!failover.ended)
    return fmt::format("{}: {}, and perhaps more when {} is back", exposed, found, store);
  if (count > 0) return fmt::format("{}: {}, which went to `godwit review`", exposed, found);
  return fmt::format(
      "no lost write was found; if {} was replaced, restored or removed, {} are gone", store,
      exposed);
}

/// Returns the open incident that explains `problem`, or null.
const Incident* incident_behind(const Attention& problem, const IncidentLog& log,
                                const std::string& primary) {
  using enum Problem;
  constexpr std::array kOfWholeGroup{primary_unhealthy, writes_refused, no_quorum,
                                     one_copy_written};
  if (!problem.subject.target.empty()) return open_incident(log, problem.subject.target);
  if (problem.is(primary_moved)) return open_incident(log, problem.subject.resource);
  if (std::ranges::none_of(kOfWholeGroup, [&](Problem kind) { return problem.is(kind); }))
    return nullptr;
  if (const Incident* const own = open_incident(log, primary)) return own;
  const auto first = std::ranges::find_if(log, [](const Incident& each) { return !each.ended; });
  return first == log.end() ? nullptr : &*first;
}

/// Takes the risk and the next steps of an open incident from its `symptoms`.
void add_symptoms(IncidentReport& report, std::vector<Attention*> symptoms,
                  const GroupStatus& status) {
  const auto is_advice = [](const Attention* each) { return each->severity <= Severity::advice; };
  if (std::ranges::all_of(symptoms, is_advice)) return;  // the record is about to end
  report.state = IncidentState::open;
  report.risk = symptoms.front()->consequence;
  // An `async` group never reports that only one copy is being written.
  if (symptoms.front()->is(Problem::target_unhealthy) && !status.primary.empty() &&
      std::ranges::count(status.targets, Health::healthy, &TargetStatus::health) == 0)
    report.risk = describe(Problem::one_copy_written, {}, "").consequence;
  report.pages = report.pages || symptoms.front()->severity == Severity::problem;
  // Repairing the store comes first, because that ends the other symptoms too.
  std::ranges::stable_partition(symptoms, [](const Attention* each) {
    return !each->subject.target.empty() || each->is(Problem::primary_unhealthy);
  });
  for (Attention* const symptom : symptoms) {
    symptom->is_symptom = true;
    if (report.remedy.empty() || !symptom->is(Problem::one_copy_written))
      std::ranges::copy(symptom->remedy, std::back_inserter(report.remedy));
  }
}

bool is_recent(const Incident& incident, WallTime now) {
  const WallTime ended = incident.ended.value_or(now);
  const bool is_notable = incident.kind == IncidentKind::failover ||
                          (incident.began != WallTime() && ended - incident.began >= kLongOutage);
  return is_notable && now - ended < kRecentIncident;
}

}  // namespace

std::vector<IncidentReport> report_incidents(const GroupStatus& status, const GroupConfig& config,
                                             const std::map<std::string, std::string>& settings,
                                             std::vector<Attention>& problems) {
  IncidentLog log = status.incidents;
  for (Incident& outage : outages_in(status)) {
    if (open_incident(log, outage.store) == nullptr) log.push_back(std::move(outage));
  }
  std::vector<IncidentReport> reports;
  for (const Incident& incident : log) {
    const bool is_outage = incident.kind == IncidentKind::outage;
    const auto node = settings.find(fmt::format("stores.{}.node", incident.store));
    IncidentReport& report = reports.emplace_back(IncidentReport{
        .incident = incident,
        .state = is_recent(incident, status.at) ? IncidentState::recent : IncidentState::closed,
        .site = node == settings.end() ? incident.store : node->second,
        .summary = summary_text(incident, status),
        .when = when_text(incident, status.at),
        .lost = is_outage ? outage_loss_text(incident, status)
                          : failover_loss_text(incident, log, config.mode),
        .pages = incident.kind == IncidentKind::failover &&
                 status.at - incident.moved < kFailoverAlert});
    std::vector<Attention*> symptoms;
    for (Attention& problem : problems) {
      if (incident_behind(problem, log, status.primary) == &incident) symptoms.push_back(&problem);
    }
    add_symptoms(report, std::move(symptoms), status);
  }
  // One line of history is enough for the first screen, unless an earlier failover has lost writes.
  bool has_newer = false;
  for (IncidentReport& report : std::views::reverse(reports)) {
    if (report.state != IncidentState::recent) continue;
    const bool may_have_lost =
        report.incident.kind == IncidentKind::failover && !report.incident.is_lossless;
    if (std::exchange(has_newer, true) && !may_have_lost) report.state = IncidentState::closed;
  }
  return reports;
}

}  // namespace godwit::daemon
