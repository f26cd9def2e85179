#pragma once

#include <string>
#include <vector>

#include "config/cluster_starter.h"
#include "gateway/adoption/import_plan.h"
#include "node/interface/offline.h"
#include "node/stores/catalog_home.h"

// Prepares the config and the `data_dir` of `godwit serve`, `init` and `recover`. All calls block.
namespace godwit::daemon {

struct Setup {
  config::StarterConfig generated;
  std::vector<std::string> warnings = {};
};

/// Recognises the stores by their markers, and calls `config::prepare_starter`. If the stores omit
/// the group's primary, another store takes over. Also calls `choose_detection`.
/// Errors: those of `config::place_stores` and `prepare_starter`.
[[nodiscard]] Result<Setup> set_up(config::Starter starter, const std::string& working_directory);

/// A service that can be rebuilt from the first store of a `Starter`.
struct Recovery {
  config::Placement placement;
  node::Inventory inventory;
  std::string cluster_secret;  ///< never printed; empty: a new secret is generated
  bool is_from_vault = false;  ///< the first store is read-only, because of `as_of`
};

/// Reads the first store, and checks `cluster_secret` against its records, unless the secret is
/// empty. Writes nothing. Errors: not_found if godwit has not written the store; permission_denied
/// for a wrong secret; corrupted if the store has lost its metadata; precondition_failed if
/// `data_dir` is in use; store errors.
[[nodiscard]] Result<Recovery> plan_recovery(const config::Starter& starter,
                                             const std::string& cluster_secret,
                                             const std::string& working_directory);
/// Copies the first store, a vault, to the second store, and removes the vault from `starter`. Plan
/// the recovery again afterwards. Errors: invalid_argument; those of `node::copy_vault`.
[[nodiscard]] Result<void> restore_vault(config::Starter& starter,
                                         const std::string& working_directory);
/// Creates `data_dir` with the secrets, but without catalogs, so that the daemon rebuilds the
/// catalogs from the stores. Errors: those of `config::prepare_starter`.
[[nodiscard]] Result<Setup> set_up_recovery(config::Starter starter, const Recovery& recovery,
                                            const std::string& working_directory);

/// Checks that `site` can serve the store of `recovery` as the primary of several new sites. Writes
/// nothing. Errors: invalid_argument if their names differ; precondition_failed if the witness has
/// a state, or the folder another cluster secret; the witness's errors.
[[nodiscard]] Result<void> check_first_site(const config::FirstSite& site, const Recovery& recovery,
                                            const std::string& ca_file);
/// Like `set_up_recovery`, but for several sites: saves the cluster secret, calls
/// `config::write_cluster`, and creates the `data_dir` of `site`. The other nodes and the
/// coordinator learn the epoch from that node. Leaves no config behind after an error.
/// Errors: those of `write_cluster` and `node::begin_later_epoch`.
[[nodiscard]] Result<std::vector<config::StartedNode>> set_up_site_recovery(
    config::ClusterStarter starter, const config::FirstSite& site, const Recovery& recovery,
    const std::string& file, const std::string& working_directory);

/// Reads a cluster secret from a file. Errors: invalid_argument; disk errors.
[[nodiscard]] Result<std::string> read_cluster_secret(const std::string& path);

/// Returns the configured places of the catalogs of this node's stores in `group`.
[[nodiscard]] Result<std::vector<node::CatalogHome>> catalog_homes(World& world,
                                                                   const GroupConfig& group,
                                                                   std::uint32_t shards);

/// The dry run of adopting an S3 service.
using gateway::plan_imports;

}  // namespace godwit::daemon
