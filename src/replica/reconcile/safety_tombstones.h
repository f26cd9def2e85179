#pragma once

#include "replica/state/replica_core.h"

/// The safety copy of a deleted key (exposed_keys.h) is its tombstone. Without that copy, a process
/// with an empty disk would take a late put for a new version. Thread safety: engine executor only.
namespace godwit::replica {

/// Returns true if `key` is exposed, and all catalogs can be lost with one disk.
[[nodiscard]] inline bool needs_safety_tombstone(const ReplicaCore& core, const std::string& key) {
  return core.options.uses_dumps && core.exposed.contains(key);
}

/// Copies the key's committed tombstone to the store, if the key is deleted and needs that copy.
/// Logs errors instead of returning them, because a full store must still accept deletes.
[[nodiscard]] asio::awaitable<void> save_safety_tombstone(const Context& context,
                                                          const ReplicaCore& core,
                                                          const Held& held);

/// Returns true if `name`, a key below ExposedKeys::kFolder, names a tombstone.
[[nodiscard]] bool is_safety_tombstone(std::string_view name);

/// Adds `tombstone`, which the store has applied, to an outdated catalog. Returns false, and
/// changes nothing, if `key` has a later version. Errors: catalog errors.
[[nodiscard]] Result<bool> take_tombstone(catalog::CatalogTables& tables,
                                          catalog::RowBatch& changes, const std::string& key,
                                          const catalog::Record& tombstone);

/// Adds the tombstone in the object `name` to the catalog. Returns false, and changes nothing, if
/// the object is damaged or the key has a later version. Errors: store and catalog errors.
[[nodiscard]] Task<bool> import_safety_tombstone(const Context& context, const ReplicaCore& core,
                                                 const Held& held, const std::string& name);

}  // namespace godwit::replica
