#pragma once

#include <string>
#include <vector>

#include "godwit/versions.h"
#include "group/group.h"
#include "group/interface/queries.h"
#include "objects/bucket.h"

/// Restore and undelete: copies of older versions (replica/write/history.h) to their keys. See
/// ReplicatedStore::restore. Thread safety: event loop thread only.
namespace godwit::repair {

/// Returns the element of `versions` that was current at `time`, or null if none was. No I/O.
[[nodiscard]] const ObjectVersion* version_at(const std::vector<ObjectVersion>& versions,
                                              WallTime time);
/// Restores keys by writing through `group`, which must be built on `stores`. An encrypted version
/// keeps its key. Other versions are encrypted if `find` returns a bucket.
[[nodiscard]] Task<RestoreReport> restore(const Context& context, group::GroupInterface& group,
                                          group::Group& stores, const RestoreOptions& options,
                                          objects::FindBucket find = {});

/// Lists deleted keys from this node's catalog, whether `keep_versions` or S3 versioning retained
/// them. Errors: catalog errors; those of the context.
[[nodiscard]] Task<DeletedPage> list_deleted(const Context& context, const group::Group& stores,
                                             const DeletedQuery& query);
/// Writes the last version of the deleted keys below the prefix `options.key` again: of all keys,
/// or of those deleted since `options.at`. Never overwrites an object. Otherwise like `restore`.
[[nodiscard]] Task<RestoreReport> undelete(const Context& context, group::GroupInterface& group,
                                           group::Group& stores, const RestoreOptions& options,
                                           objects::FindBucket find = {});

}  // namespace godwit::repair
