#pragma once

#include <string>
#include <vector>

#include "godwit/versions.h"
#include "topology/multi_primary.h"

/// Finds the older versions that replicas keep (replica/version_key.h), and brings them back. See
/// ReplicatedStore::versions and `restore`. Concurrency: engine executor.
namespace godwit::topology {

[[nodiscard]] Task<std::vector<ObjectVersion>> versions_of(const Context& context,
                                                           const MultiPrimary& stores,
                                                           const std::string& key);
/// Of all versions of one key, the one that it had at `time`; null: it had no object. Pure.
[[nodiscard]] const ObjectVersion* version_at(const std::vector<ObjectVersion>& versions,
                                              WallTime time);
/// `group`: takes the writes; it stands on `stores`.
[[nodiscard]] Task<RestoreReport> restore(const Context& context, ReplicaGroup& group,
                                          MultiPrimary& stores, const RestoreOptions& options);

}  // namespace godwit::topology
