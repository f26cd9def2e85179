#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "node/config/group_config.h"
#include "replica/format/marker.h"
#include "store/spec.h"

// Operations on a group that is not open. Each call blocks, and runs an event loop of its own.
namespace godwit::node {

/// A store's marker; nullopt if the store has none or does not exist.
using FoundMarker = Result<std::optional<replica::MarkerNames>>;

/// Reads the markers of `stores` concurrently, within `timeout`. Creates no store.
[[nodiscard]] std::vector<FoundMarker> read_markers(const std::vector<StoreSpec>& stores,
                                                    const std::string& ca_file, Duration timeout);

/// Returns true if the markers show that each of the two stores of `config` has the name of the
/// other store. `stores` are their locations, in the same order. Of the two markers and the
/// `data_dir`, at least two must belong to the same deployment, and none may contradict the swap.
/// A store that does not respond within `timeout` has no say. Changes no store.
[[nodiscard]] bool are_names_swapped(const GroupConfig& config,
                                     const std::vector<StoreSpec>& stores, Duration timeout);

/// Returns true if another program wrote any of the first few objects of `store`. Writes nothing.
/// Errors: store errors, except for a store that does not exist; timed_out after `timeout`.
[[nodiscard]] Result<bool> has_foreign_objects(const StoreSpec& store, const std::string& ca_file,
                                               Duration timeout);

/// The buckets and access keys in one store's system records, read without a catalog.
struct Inventory {
  /// The names of each bucket's settings, such as "versioning" or "policy", by bucket.
  std::map<std::string, std::vector<std::string>> buckets;
  std::vector<std::string> keys;  ///< the IDs of the access keys that the cluster secret decrypts
  std::size_t accepted = 0;       ///< the keys, policies and ACLs that match the cluster secret
  std::vector<std::string> rejected;
  /// The time of the store's last complete write, or the oldest such time among its shards.
  std::optional<WallTime> recovery_point;
};

/// Returns the inventory of all shards of the store whose marker has `names`.
[[nodiscard]] Result<Inventory> read_inventory(const StoreSpec& store, const std::string& ca_file,
                                               const replica::MarkerNames& names,
                                               const std::string& cluster_secret);

/// Returns true if `witness` holds a state of the group that `names` describes. Writes nothing.
/// Errors: store errors; timed_out after `timeout`.
[[nodiscard]] Result<bool> has_witness_state(const StoreSpec& witness, const std::string& ca_file,
                                             const replica::MarkerNames& names, Duration timeout);

/// Calls `copy_vault` with the first of `stores` as the vault. REQUIRES: at least two stores.
[[nodiscard]] Result<void> restore_vault(const std::vector<StoreSpec>& stores,
                                         const std::string& ca_file);

/// Returns true if a catalog of `config` cannot be opened, as when another process has it open.
[[nodiscard]] bool is_in_use(const GroupConfig& config);

/// Gives the group in `data_dir`, which has no state yet, the primary `store`. The epoch is later
/// than any epoch that a lost deployment of the group has had. Errors: those of the coordinator.
[[nodiscard]] Result<void> begin_later_epoch(const std::string& data_dir, const std::string& group,
                                             const std::string& store);

}  // namespace godwit::node
