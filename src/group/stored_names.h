#pragma once

#include <map>
#include <string>
#include <vector>

#include "replica/trust/marker_note.h"

namespace godwit::group {

struct GroupOptions;
struct ReplicaStore;

/// Translates between the names in a config and the names inside its stores. The first program that
/// opens the stores names them for good, because every stamp depends on the group's name. Another
/// program keeps its own names in its API, its status and its `data_dir`.
struct StoredNames {
  std::string group = {};  ///< empty: the configured name
  /// The stored name by configured name. The map is a permutation, so no two names can collide.
  std::map<std::string, std::string> stores = {};

  [[nodiscard]] std::string stored(const std::string& configured) const;
  [[nodiscard]] std::string configured(const std::string& stored) const;
  [[nodiscard]] replica::MarkerNote stored(const replica::MarkerNote& note) const;
  [[nodiscard]] replica::MarkerNote configured(const replica::MarkerNote& note) const;
  void assign(const std::string& configured_name, const std::string& stored_name);
};

/// Returns the names that `data_dir` has adopted. Errors: corrupted; disk errors.
[[nodiscard]] Task<StoredNames> load_names(World& world, const GroupOptions& options);

/// Reads the names from the markers of `stores`, and saves them in a new `data_dir`. Adopts nothing
/// if the stores do not form one group: a store of another group is then refused as usual.
/// Errors: those of `load_names`.
[[nodiscard]] Task<StoredNames> recall_names(const Context& context, const GroupOptions& options,
                                             const std::vector<ReplicaStore>& stores);

}  // namespace godwit::group
