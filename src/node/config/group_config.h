#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "godwit/config.h"

namespace godwit {

/// The configuration of a group, with all stores in one list. Stores change their roles at run
/// time, so only `to_group_config` distinguishes `primary`, `targets` and `replicas`.
struct GroupConfig : GroupSettings {
  std::vector<StoreConfig> stores;
  /// The name of the store that is the primary initially and after a failback. Empty in a topology
  /// without a primary.
  std::string configured_primary;
  bool has_buckets = false;  ///< Each top-level folder is a bucket of the S3 gateway.

  /// Returns the entry of `store`, or null if there is none.
  [[nodiscard]] const StoreConfig* find_store(std::string_view store) const;
  /// Returns the stores that other nodes serve.
  [[nodiscard]] std::vector<StoreConfig> remote_stores() const;
  /// See `ReplicationConfig::validate`.
  [[nodiscard]] Result<void> validate() const;
};

/// Gathers the stores of `config` in one list, the primary first. Does not call `validate`.
/// Errors: invalid_argument if a list or a store's role does not suit the topology.
[[nodiscard]] Result<GroupConfig> to_group_config(const ReplicationConfig& config);

/// See the public `check_places`.
[[nodiscard]] Result<void> check_places(std::span<const GroupConfig> groups,
                                        const std::string& data_dir);

}  // namespace godwit
