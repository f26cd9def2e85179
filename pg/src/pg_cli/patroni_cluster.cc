#include "pg_cli/patroni_cluster.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <ranges>

#include "coordination/etcd_health.h"
#include "patroni/doctor.h"
#include "patroni/server_monitor.h"

namespace godwit::pg {

using namespace cli;

namespace {

/// Resolves `choice`. Errors: invalid_argument if it is unknown or ambiguous.
Result<patroni::ClusterConfig> find_cluster(Session& session, const ClusterChoice& choice) {
  if (!choice.etcd.empty()) {
    patroni::ClusterConfig config{.name = choice.name,
                                  .scope = choice.scope.empty() ? choice.name : choice.scope,
                                  .name_space = choice.name_space};
    config.etcd.endpoints = choice.etcd;
    if (!config.scope.empty()) return config;
    return usage_error("no cluster specified", "--scope NAME");
  }
  GODWIT_TRY(std::vector<patroni::ClusterConfig> clusters, known_clusters(session));
  if (clusters.empty()) {
    return usage_error("godwit-pg.toml has no [postgres.NAME]",
                       "specify the cluster with --etcd http://HOST:2379 --scope NAME");
  }
  if (choice.name.empty() && clusters.size() == 1) return std::move(clusters.front());
  const auto found = std::ranges::find(clusters, choice.name, &patroni::ClusterConfig::name);
  if (found != clusters.end()) return std::move(*found);
  const auto names = clusters | std::views::transform(&patroni::ClusterConfig::name);
  return usage_error(choice.name.empty() ? "no cluster specified"
                                         : fmt::format("there is no cluster '{}'", choice.name),
                     fmt::format("known clusters: {}", fmt::join(names, ", ")));
}

}  // namespace

void add_cluster_options(CLI::App& command, ClusterChoice& choice) {
  command.add_option("CLUSTER", choice.name,
                     "NAME of [postgres.NAME] in godwit-pg.toml (default: the only cluster)");
  command
      .add_option("--etcd", choice.etcd,
                  "etcd endpoints as URL,URL,..., used instead of godwit-pg.toml")
      ->delimiter(',')
      ->expected(1);
  command.add_option("--scope", choice.scope, "with --etcd: Patroni scope (default: CLUSTER)");
  command.add_option("--namespace", choice.name_space, "with --etcd: Patroni namespace")
      ->capture_default_str();
}

Result<std::vector<patroni::ClusterConfig>> known_clusters(Session& session) {
  GODWIT_TRY(Config loaded, Result<Config>(session.config()));
  return std::move(loaded.clusters);
}

Task<PatroniCluster> fetch_cluster(Session& session, ClusterChoice choice) {
  PatroniCluster cluster;
  GODWIT_CO_TRY(cluster.config, find_cluster(session, choice));
  GODWIT_CO_TRY(cluster.etcd, etcd::Client::make(session.client(), cluster.config.etcd));
  const patroni::ClusterConfig& config = cluster.config;
  GODWIT_CO_TRY(cluster.state, co_await patroni::read_state(session.context(), *cluster.etcd,
                                                            config.name_space, config.scope));
  const std::vector<patroni::Member>& members = cluster.state.members;
  if (config.servers.empty() && members.empty()) co_return cluster;
  if (config.servers.empty()) {
    cluster.config.servers = {
        fmt::format("host={} port={} dbname=postgres", members[0].host, members[0].port)};
  }
  GODWIT_CO_TRY(const auto logins, patroni::addresses_of(config));
  http::DnsCache hosts(session.world());
  const patroni::ServerList servers =
      co_await patroni::list_servers(session.context(), hosts, logins, members);
  co_await hosts.close();
  cluster.config.servers = servers.connection_strings;
  co_return cluster;
}

Result<std::vector<patroni::Incident>> incidents_of(Session& session,
                                                    const PatroniCluster& cluster) {
  GODWIT_TRY(patroni::Journal journal, patroni::parse_journal(cluster.state.journal.value));
  const patroni::Observation seen{.now = session.world().wall_now()};
  journal = patroni::advance(std::move(journal), cluster.state, seen);
  return patroni::incidents_of(journal, cluster.state, cluster.config.name, seen.now);
}

asio::awaitable<std::vector<postgres::Finding>> examine_etcd(Session& session,
                                                             const PatroniCluster& cluster) {
  const etcd::Options& options = cluster.config.etcd;
  std::vector<postgres::Finding> findings;
  for (const std::string& endpoint : options.endpoints) {
    const Result<void> checked =
        co_await etcd::check_member(session.context(), session.client(), options, endpoint);
    findings.push_back(patroni::judge_etcd_member(
        {.endpoint = endpoint, .error = checked ? "" : checked.error().to_string()}));
  }
  co_return findings;
}

}  // namespace godwit::pg
