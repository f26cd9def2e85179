#include "pg_daemon/doctor.h"

#include "patroni/doctor.h"
#include "pg_daemon/attention.h"

namespace godwit::pg {

void check_cluster(const ClusterFacts& cluster, WallTime now,
                   std::vector<daemon::CheckResult>& results) {
  daemon::CheckList checks(results, cluster.name);
  if (!cluster.failure.empty()) {
    return checks.flag(check_of(describe(Problem::not_served, {cluster.name}, cluster.failure)));
  }
  if (!cluster.status.state) {
    return checks.flag(
        check_of(describe(Problem::etcd, {cluster.name}, cluster.status.last_error)));
  }
  for (const daemon::Attention& problem : attention_of(cluster.name, cluster.status)) {
    if (problem.is(Problem::failover_paused)) continue;  // `patroni::judge` reports a pause
    checks.flag(check_of(problem));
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
