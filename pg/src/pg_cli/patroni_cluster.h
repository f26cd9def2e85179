#pragma once

#include <memory>
#include <string>
#include <vector>

#include "patroni/cluster_config.h"
#include "patroni/incidents.h"
#include "pg_cli/session.h"
#include "postgres/doctor.h"

namespace godwit::pg {

/// Selects a cluster, either by its name in godwit-pg.toml or by its location in etcd.
struct ClusterChoice {
  std::string name;               ///< NAME of [postgres.NAME]; empty if there is only one
  std::vector<std::string> etcd;  ///< etcd URLs; empty: use godwit-pg.toml
  std::string scope;              ///< defaults to `name`
  std::string name_space = "/service";
};

/// A Patroni cluster with its current state from etcd.
struct PatroniCluster {
  patroni::ClusterConfig config;
  std::unique_ptr<etcd::Client> etcd;
  patroni::State state;
};

/// Adds the CLUSTER argument and the options for selecting a cluster without godwit-pg.toml.
void add_cluster_options(CLI::App& command, ClusterChoice& choice);

/// Returns the clusters in godwit-pg.toml. Errors: see `load_config`.
[[nodiscard]] Result<std::vector<patroni::ClusterConfig>> known_clusters(Session& session);
/// Resolves `choice` and reads its state. Adds the members in etcd to the configured servers.
/// Errors: invalid_argument if `choice` is unknown or ambiguous; those of `patroni::read_state`.
[[nodiscard]] Task<PatroniCluster> fetch_cluster(Session& session, ClusterChoice choice);
/// Returns the cluster's incidents, including those that no daemon has recorded.
/// Errors: those of `patroni::parse_journal`.
[[nodiscard]] Result<std::vector<patroni::Incident>> incidents_of(Session& session,
                                                                  const PatroniCluster& cluster);
/// Checks the health of each member of the cluster's etcd. Includes passes.
[[nodiscard]] asio::awaitable<std::vector<postgres::Finding>> examine_etcd(
    Session& session, const PatroniCluster& cluster);

}  // namespace godwit::pg
