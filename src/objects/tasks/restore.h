#pragma once

#include <string>
#include <vector>

#include "godwit/versions.h"
#include "group/group.h"
#include "objects/bucket.h"

/// Restore and undelete: copies of older versions (replica/write/history.h) to their keys. See
/// ReplicatedStore::restore. Thread safety: event loop thread only.
namespace godwit::objects {

/// Returns the S3 bucket that contains a key, if that bucket has default encryption or
/// notifications.
using FindBucket = std::function<Task<std::optional<Bucket>>(const std::string& key)>;

/// Returns the element of `versions` that was current at `time`, or null if none was. No I/O.
[[nodiscard]] const ObjectVersion* version_at(const std::vector<ObjectVersion>& versions,
                                              WallTime time);
/// Restores keys by writing through `group`, which must be built on `stores`. An encrypted version
/// keeps its key. Other versions are encrypted if `find` returns a bucket.
[[nodiscard]] Task<RestoreReport> restore(const Context& context, group::GroupInterface& group,
                                          group::Group& stores, const RestoreOptions& options,
                                          FindBucket find = {});

/// Returns the key of the object that holds the older version `id` of `key`.
/// Errors: invalid_argument.
[[nodiscard]] Result<std::string> older_version_key(const std::string& key, const std::string& id);

/// Selects one page of the deleted keys that have a retained version.
struct DeletedQuery {
  std::string prefix;
  Depth depth = Depth::all;      ///< `level` reports each subfolder instead of its keys
  std::string start_after = {};  ///< `DeletedPage::next`
  std::size_t limit = 1000;      ///< a call examines up to 100 times as many versions
};
struct DeletedPage {
  std::vector<ObjectVersion> objects;  ///< the last version of each key
  std::vector<std::string> folders;
  std::string next;  ///< empty on the last page; earlier pages can have no entries
};
/// Lists deleted keys from this node's catalog, whether `keep_versions` or S3 versioning retained
/// them. Errors: catalog errors; those of the context.
[[nodiscard]] Task<DeletedPage> list_deleted(const Context& context, const group::Group& stores,
                                             const DeletedQuery& query);
/// Writes the last version of the deleted keys below the prefix `options.key` again: of all keys,
/// or of those deleted since `options.at`. Never overwrites an object. Otherwise like `restore`.
[[nodiscard]] Task<RestoreReport> undelete(const Context& context, group::GroupInterface& group,
                                           group::Group& stores, const RestoreOptions& options,
                                           FindBucket find = {});

}  // namespace godwit::objects
