#pragma once

#include <string>
#include <vector>

#include "godwit/versions.h"
#include "group/group.h"

/// Lists and restores retained versions (replica/version_key.h). See ReplicatedStore::versions and
/// `restore`. Thread safety: engine executor only.
namespace godwit::repair {

[[nodiscard]] Task<std::vector<ObjectVersion>> versions_of(const Context& context,
                                                           const group::Group& stores,
                                                           const std::string& key);
/// Returns the element of `versions` that was current at `time`, or null if none was. No I/O.
[[nodiscard]] const ObjectVersion* version_at(const std::vector<ObjectVersion>& versions,
                                              WallTime time);
/// Restores keys by writing through `group`, which must be built on `stores`.
[[nodiscard]] Task<RestoreReport> restore(const Context& context, group::GroupInterface& group,
                                          group::Group& stores, const RestoreOptions& options);

}  // namespace godwit::repair
