#include "pg_daemon/attention.h"

#include <algorithm>

#include "patroni/doctor.h"

namespace godwit::pg {
namespace {

const daemon::ProblemTable<Problem> kClusterProblems{
    {Problem::opening,
     Severity::problem,
     "clients cannot connect through this node",
     {{"wait, or see the log"}}},
    {Problem::not_served,
     Severity::problem,
     "clients cannot connect through this node",
     {{"free the port, or correct read_write and read_only and restart"}}},
    {Problem::incident, Severity::problem, "", {}},  // the record has the risk and the next step
    {Problem::no_leader,
     Severity::problem,
     "writes fail until a server takes over",
     {{"Patroni promotes a standby within its ttl; otherwise run", "patronictl list"}}},
    {Problem::etcd,
     Severity::problem,
     "failover of a dead leader depends on Patroni's own timeouts",
     {{"check that the cluster's etcd is reachable", "godwit-pg status {group}"}}},
    {Problem::alarm,
     Severity::problem,
     "the cluster is unavailable, or less able to survive a failure",
     {{.command = "godwit-pg status {group}"}}},
    {Problem::failover_paused,
     Severity::warning,
     "if the leader is lost, writes fail until an operator intervenes",
     {{.command = "godwit-pg resume {group}"}}},
    {Problem::server_unhealthy,
     Severity::problem,
     "the cluster is less able to survive a failure",
     {{.command = "godwit-pg status {group}"}}},
    {Problem::access_log,
     Severity::problem,
     "once the log's buffer is full, requests leave no record",
     {{"repair the disk, or change log.access_file and reload"}}},
};

/// Returns true if the open incident accounts for the state of a server.
bool explains(const patroni::Incident& incident, const postgres::ServerStatus& server) {
  using enum patroni::IncidentKind;
  // Without a source of WAL, every standby stops streaming and lags.
  const bool has_no_source =
      incident.kind == outage || incident.kind == upstream_lost || incident.kind == demotion;
  return (has_no_source && server.health == Health::degraded) ||
         std::ranges::count(incident.missing, server.name, patroni::server_name) > 0;
}

/// Returns true if the etcd member runs on a machine that the open incident misses.
bool explains(const patroni::Incident& incident, const etcd::MemberMonitor::Member& member) {
  const Result<http::Url> url = http::parse_url(member.endpoint);
  return url && std::ranges::count(incident.missing, url->endpoint.host,
                                   &patroni::ServerAddress::host) > 0;
}

}  // namespace

daemon::Attention describe(Problem kind, const daemon::ProblemSubject& subject,
                           std::string message) {
  return kClusterProblems.describe(kind, subject, std::move(message));
}

std::optional<Bytes> wal_at_risk(const patroni::Status& status) {
  if (!status.state || status.is_standby_cluster()) return std::nullopt;
  // Only a listed synchronous standby proves safety: without any, synchronous mode still commits.
  if (!status.state->synchronous_standbys.empty()) return 0;
  std::optional<Bytes> min_lag;
  for (const postgres::ServerStatus& server : status.servers.servers) {
    if (server.role != postgres::ServerRole::standby || !server.lag_bytes) continue;
    min_lag = min_lag ? std::min(*min_lag, *server.lag_bytes) : server.lag_bytes;
  }
  return min_lag;
}

std::vector<daemon::Attention> attention_of(const std::string& name,
                                            const patroni::Status& status) {
  std::vector<daemon::Attention> problems;
  const auto add = [&](Problem kind, std::string message) {
    problems.push_back(describe(kind, {name}, std::move(message)));
  };
  const bool has_incident = !status.incidents.empty() && !status.incidents.back().ended;
  const patroni::Incident* incident = has_incident ? &status.incidents.back() : nullptr;
  if (has_incident) {
    add(Problem::incident, fmt::format("incident {} is open", incident->id));
    problems.back().consequence = incident->summary;
    problems.back().remedy = {{incident->next_step}};
    problems.back().is_symptom = true;
  }
  if (status.is_leader_unresponsive) {
    add(Problem::no_leader, "the leader does not respond to new connections");
    problems.back().remedy = {{"if its postmaster is frozen, kill the postmaster"}};
  } else if (status.leader.empty()) {
    add(Problem::no_leader, status.is_standby_cluster()
                                ? "the standby cluster has no current leader"
                                : "no server accepts writes");
    problems.back().is_symptom = has_incident && (incident->kind == patroni::IncidentKind::outage ||
                                                  status.is_standby_cluster());
  }
  if (!status.last_error.empty()) add(Problem::etcd, status.last_error);
  for (const etcd::MemberMonitor::Member& member : status.etcd_members) {
    if (member.error.empty()) continue;
    // The doctor that runs without a daemon describes this problem.
    const postgres::Finding finding = patroni::judge_etcd_member(member);
    problems.push_back({.kind = finding.id,
                        .severity = finding.severity,
                        .subject = {name, finding.about},
                        .message = finding.what,
                        .consequence = finding.why,
                        .remedy = {{finding.todo}},
                        .is_symptom = has_incident && explains(*incident, member)});
  }
  for (const std::string& alarm : status.servers.alarms) add(Problem::alarm, alarm);
  if (status.state && status.state->is_paused)
    add(Problem::failover_paused, "Patroni is paused: no server takes over if the leader is lost");
  for (const postgres::ServerStatus& server : status.servers.servers) {
    if (server.health == Health::healthy || server.health == Health::unknown) continue;
    // Keep only the first line; libpq appends troubleshooting hints.
    const std::string why = server.why.substr(0, server.why.find('\n'));
    problems.push_back(describe(Problem::server_unhealthy, {name, server.name}, why));
    problems.back().is_symptom = has_incident && explains(*incident, server);
  }
  return problems;
}

}  // namespace godwit::pg
