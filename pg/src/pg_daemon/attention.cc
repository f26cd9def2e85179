#include "pg_daemon/attention.h"

#include "patroni/doctor.h"

#include <algorithm>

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

}  // namespace

daemon::Attention describe(Problem kind, const daemon::ProblemSubject& subject,
                           std::string message) {
  return kClusterProblems.describe(kind, subject, std::move(message));
}

std::optional<Bytes> wal_at_risk(const patroni::Status& status) {
  if (!status.state) return std::nullopt;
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
  if (status.is_leader_unresponsive) {
    add(Problem::no_leader, "the leader does not respond to new connections");
    problems.back().remedy = {{"if its postmaster is frozen, kill the postmaster"}};
  } else if (status.leader.empty()) {
    add(Problem::no_leader, "no server accepts writes");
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
                        .remedy = {{finding.todo}}});
  }
  for (const std::string& alarm : status.servers.alarms) add(Problem::alarm, alarm);
  if (status.state && status.state->is_paused)
    add(Problem::failover_paused, "Patroni is paused: no server takes over if the leader is lost");
  for (const postgres::ServerStatus& server : status.servers.servers) {
    if (server.health == Health::healthy || server.health == Health::unknown) continue;
    // Keep only the first line; libpq appends troubleshooting hints.
    const std::string why = server.why.substr(0, server.why.find('\n'));
    problems.push_back(describe(Problem::server_unhealthy, {name, server.name}, why));
  }
  return problems;
}

}  // namespace godwit::pg
