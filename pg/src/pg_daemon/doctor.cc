#include "pg_daemon/doctor.h"

#include "patroni/doctor.h"
#include "pg_daemon/attention.h"

namespace godwit::pg {

void check_cluster(const ClusterFacts& cluster, WallTime now,
                   std::vector<daemon::CheckResult>& results) {
  daemon::CheckList checks(results, cluster.name);
  const std::string status_command = "godwit-pg status " + cluster.name;
  if (!cluster.failure.empty()) {
    return checks.flag({.id = "proxy",
                        .severity = Severity::problem,
                        .what = cluster.failure,
                        .why = "clients cannot connect through this node",
                        .todo = "free the port, or correct read_write and read_only and restart"});
  }
  if (!cluster.status.state) {
    return checks.flag({.id = "patroni",
                        .severity = Severity::problem,
                        .what = cluster.status.last_error,
                        .why = "failover of a dead leader depends on Patroni's own timeouts",
                        .todo = "check that the cluster's etcd is reachable: " + status_command});
  }
  for (const daemon::Attention& problem : attention_of(cluster.name, cluster.status)) {
    if (problem.kind == "failover_paused") continue;  // `patroni::judge` reports a pause
    checks.flag({.id = "attention",
                 .severity = Severity::problem,
                 .about = problem.target,
                 .what = problem.message,
                 .why = "the cluster is unavailable, or less able to survive a failure",
                 .todo = problem.todo.empty() ? status_command : problem.todo});
  }
  for (postgres::Finding& finding : patroni::judge(*cluster.status.state, now)) {
    results.push_back({.id = std::move(finding.id),
                       .severity = finding.severity,
                       .group = cluster.name,
                       .about = std::move(finding.about),
                       .what = std::move(finding.what),
                       .why = std::move(finding.why),
                       .todo = std::move(finding.todo)});
  }
}

std::vector<daemon::CheckResult> find_open_etcds(const Config& config) {
  std::vector<daemon::CheckResult> findings;
  for (const patroni::ClusterConfig& cluster : config.clusters) {
    const etcd::Options& options = cluster.etcd;
    const bool has_login = !options.user.empty() || !options.tls.certificate_file.empty();
    daemon::check_etcd(cluster.name, {.endpoints = options.endpoints, .has_credentials = has_login},
                       findings);
  }
  return findings;
}

}  // namespace godwit::pg
