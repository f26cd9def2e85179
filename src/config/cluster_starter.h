#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "config/starter.h"

// The files that `godwit init --nodes` and `godwit config certificate` write. All functions block.
namespace godwit::config {

/// A `Starter` with one region per store, and with TLS on all ports.
struct ClusterStarter {
  /// Has one store per region, or one store for all, in which "{region}" stands for the region's
  /// name. Each node's data directory is below `data_dir`.
  Starter group;
  /// Each is [REGION/]NAME=HOST[:PORT]. The nodes of a REGION form a shared region. Any other node
  /// is a region of its own, with the node's name. The first region is the initial primary.
  std::vector<std::string> nodes;
  /// One postgres:// URL per shared region, or one for all, which may contain "{region}".
  std::vector<std::string> catalogs = {};
  std::uint32_t shards = 1;
  /// An existing etcd. Without `etcd` and `witness`, three or more regions, or nodes of the only
  /// region, each run a member, and two regions have no coordinator.
  std::vector<std::string> etcd;
  std::string etcd_prefix = {};  ///< empty: the default
  std::string witness;           ///< the URL of a bucket
  std::string install_dir;  ///< where the nodes will find the files; empty: where they are written
  /// A DNS name that every node's certificate also covers, such as that of a load balancer.
  std::string shared_name;
  std::string group_name = "main";
};

/// A node of a generated config.
struct StartedNode {
  std::string name;
  std::string url;
  std::string api_url = {};
  std::string s3_url = {};
  bool runs_etcd = false;
};

/// Writes the config to the absolute path `file`, and next to it the CA, the secrets, the files of
/// tool_configs.h, and a folder per node with its certificate and etcd settings. Reuses an existing
/// CA and existing secrets, and writes the config last, so a failed call can be repeated. The
/// witness's credentials come from $WITNESS_ACCESS_KEY and $WITNESS_SECRET_KEY, if set. Errors:
/// precondition_failed if `file` or a foreign tool config exists; invalid_argument; disk errors.
[[nodiscard]] Result<std::vector<StartedNode>> write_cluster(World& world,
                                                             const ClusterStarter& starter,
                                                             const std::string& file,
                                                             const std::string& working_directory);

/// The places that a config of `write_cluster` gives to its initial primary.
struct FirstSite {
  std::string name;  ///< of the region and of its store
  std::string node;  ///< the first node of that region
  std::string store;
  std::string data_dir;
  std::string secrets_dir;  ///< next to the config
  std::optional<StoreSpec> witness;
};

/// Checks the arguments as `write_cluster` does, but writes nothing.
/// Errors: those of `write_cluster`.
[[nodiscard]] Result<FirstSite> plan_first_site(World& world, const ClusterStarter& starter,
                                                const std::string& file,
                                                const std::string& working_directory);

/// Issues or renews the certificates of `node` (NAME=HOST[:PORT]) with the CA in `directory`.
/// The node's certificate covers the shared name that `write_cluster` has saved there.
/// Errors: invalid_argument; not_found without the CA; corrupted; those of `Disk`.
[[nodiscard]] Result<StartedNode> write_node_certificate(World& world, const std::string& directory,
                                                         const std::string& node);

}  // namespace godwit::config
