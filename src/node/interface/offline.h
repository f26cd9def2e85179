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
  std::size_t holes = 0;    ///< the records of holes, including any that have just been filled
  std::uint32_t epoch = 0;  ///< the latest epoch in which one of the records was written
  /// The cut that the store records, or the oldest among its shards. See TargetStatus::last_cut.
  std::optional<WallTime> last_cut;
  bool is_torn = false;  ///< see TargetStatus::is_torn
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

/// The stores with which a single node is about to open a group.
struct Lineup {
  std::string data_dir;  ///< of the group
  std::string group;
  std::vector<std::string> stores;
  std::string successor;  ///< a store that holds the group's data; empty if there is none
};

/// Records a forced failover to the successor if the group's primary is not among the stores.
/// Returns the name of that former primary, "" if the primary stays, or nullopt if the group's
/// state cannot be opened, as when another process has it open. Errors: precondition_failed without
/// a successor; those of the coordinator.
[[nodiscard]] Result<std::optional<std::string>> replace_absent_primary(const Lineup& lineup);

/// Makes a group that has no state yet begin in `epoch`, with the successor as its primary.
/// Errors: those of the coordinator.
[[nodiscard]] Result<void> begin_in_epoch(const Lineup& lineup, std::uint32_t epoch);

}  // namespace godwit::node
