#pragma once

#include <functional>
#include <string>
#include <vector>

#include "catalog/rules.h"
#include "godwit/types.h"
#include "replica/state/types.h"

/// The conflict archive. A store keeps each version that lost a conflict under
/// `.godwit/conflicts/WRITE_ID/KEY` until the version is restored or dropped.
namespace godwit::replica {

inline constexpr std::string_view kArchiveKeys = ".godwit/conflicts/";

/// A write that a failover has voided, and that may have been acknowledged. Its entry never
/// expires. The name, "aside.EPOCH.TIME.KIND/KEY", is the same in all stores, and sorts by
/// `origin`.
struct SetAside {
  enum class Kind : std::uint8_t {
    put,
    manual,      ///< a put that is never replayed automatically
    superseded,  ///< a put whose key or bucket a client had already changed in a later epoch
    removal,     ///< a delete or a delete marker
    change       ///< a change of a system record, or the delete of a version; is never replayed
  };

  Origin origin;
  Kind kind = Kind::put;
  std::string key;

  [[nodiscard]] bool is_put() const { return kind != Kind::removal && kind != Kind::change; }
};

/// The prefix of the names of all set-aside writes. Sorts after the names of all other entries.
inline constexpr std::string_view kSetAsideNames = "aside.";

/// An entry of the conflict archive.
struct Archived {
  std::string name;  ///< "WRITE_ID/KEY"; truncated if too long
  std::string key;
  Version version;  ///< epoch 0 for an external write
  Bytes size = 0;
  WallTime kept_since{};
};

/// The version in an entry that `archive_key` has named.
struct ArchivedLoser {
  catalog::Dot dot;
  std::string key;
};

/// Returns the archive key for version `dot` of `key`, truncated to the maximum key length.
[[nodiscard]] std::string archive_key(const catalog::Dot& dot, const std::string& key);
/// Like `archive_key`, but marks the entry as reviewed, for a version that an operator replaced.
[[nodiscard]] std::string resolved_key(const catalog::Dot& dot, const std::string& key);
[[nodiscard]] bool is_resolved(std::string_view name);
/// Like `resolved_key`, for an object that contradicted its checksum.
[[nodiscard]] std::string damaged_key(const catalog::Dot& dot, const std::string& key);
[[nodiscard]] bool is_damaged(std::string_view name);
/// Like `resolved_key`, for the body of a request that was never acknowledged.
[[nodiscard]] std::string unacknowledged_key(const catalog::Dot& dot, const std::string& key);
[[nodiscard]] bool is_unacknowledged(std::string_view name);

/// Like `resolved_key`, for a store's own copy of a write that the primary has archived. Listings
/// omit such entries.
[[nodiscard]] std::string spare_key(const catalog::Dot& dot, const std::string& key);
[[nodiscard]] std::string set_aside_key(const SetAside& write);
/// Returns nullopt for the names of other entries. The key is truncated if the name is.
[[nodiscard]] std::optional<SetAside> parse_set_aside(std::string_view name);

/// Returns the store key "`folder`WRITE_ID`suffix`/`key`" for a copy of version `dot`, truncated to
/// the maximum key length. Archive entries and safety copies are named in this way.
[[nodiscard]] std::string copy_key(std::string_view folder, const catalog::Dot& dot,
                                   const std::string& key, std::string_view suffix = "");
/// Sets the put options for a copy of `key`. Saves `key` in the metadata if the name is truncated.
void prepare_archive_copy(const std::string& key, PutOptions& copy);
/// Returns the key that `copy` was made from. REQUIRES: `copy_key` named `copy`, below `folder`.
[[nodiscard]] std::string original_key(const ObjectInfo& copy, std::string_view folder);

/// Returns up to `limit` archive entries after the name `start_after`, in name order.
/// Cost: a listing, and a HEAD per entry, except for set-aside writes, which have no region.
[[nodiscard]] Task<std::vector<Archived>> list_archive(const Context& context, Store& store,
                                                       const std::string& start_after,
                                                       std::size_t limit);
/// Returns the names of the first 1000 unreviewed conflicts, and of the first 1000 set-aside
/// writes. Cost: a listing up to the last of them.
[[nodiscard]] Task<std::vector<std::string>> archived_names(const Context& context, Store& store);
/// Returns the version that `name` stands for, or nullopt if `archive_key` has not made that name.
/// Cost: a HEAD if the name is truncated.
[[nodiscard]] Task<std::optional<ArchivedLoser>> find_loser(const Context& context, Store& store,
                                                            const std::string& name);
/// Opens the entry `name` for reading. The result has the object's original key, label and
/// attributes, and the metadata that the user wrote. Errors: not_found.
[[nodiscard]] Task<ReadResult> open_archived(const Context& context, Store& store,
                                             const std::string& name);
/// Deletes the entry `name` permanently. Errors: not_found.
[[nodiscard]] Task<void> drop_archived(const Context& context, Store& store,
                                       const std::string& name);
/// Returns true if the entry `name` must not expire.
using IsNeeded = std::function<Task<bool>(const std::string& name)>;
/// Deletes the entries archived before `oldest`, by the store's clock. Under
/// ConflictPolicy::manual, deletes only resolved entries. Keeps set-aside writes. Cost: a listing.
[[nodiscard]] Task<void> drop_archived_before(const Context& context, Store& store, WallTime oldest,
                                              ConflictPolicy policy, IsNeeded is_needed = {});

}  // namespace godwit::replica
