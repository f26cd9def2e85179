#pragma once

#include <memory>
#include <string>
#include <vector>

#include "cli/session.h"
#include "patroni/cluster_config.h"
#include "patroni/state.h"

namespace CLI {
class App;
}

namespace godwit::cli {

/// Which cluster is meant: one of godwit.toml, or one that an etcd knows.
struct ClusterChoice {
  std::string name;               ///< of [postgres.NAME]; "": the only one
  std::vector<std::string> etcd;  ///< its URLs; none: godwit.toml says all
  std::string scope;              ///< "": `name`
  std::string name_space = "/service";
};

/// A cluster that Patroni manages, as it stands in etcd.
struct PatroniCluster {
  patroni::ClusterConfig config;
  std::unique_ptr<etcd::Client> etcd;
  patroni::State state;
};

/// Adds CLUSTER, and the options that name one without godwit.toml.
void add_cluster_options(CLI::App& command, ClusterChoice& choice);

/// Those of godwit.toml. Failure: as `service::load_config`.
[[nodiscard]] Result<std::vector<patroni::ClusterConfig>> known_clusters(Session& session);
/// Failure: invalid_argument where it is not known which one is meant, with those that there are.
[[nodiscard]] Result<patroni::ClusterConfig> find_cluster(Session& session,
                                                          const ClusterChoice& choice);
/// Asks etcd. Failure also: as `patroni::read_state`.
[[nodiscard]] Task<PatroniCluster> look_at_cluster(Session& session, ClusterChoice choice);

}  // namespace godwit::cli
