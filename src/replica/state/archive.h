#pragma once

#include <string>
#include <vector>

#include "catalog/rules.h"
#include "godwit/types.h"
#include "replica/state/types.h"

/// The conflict archive. A store keeps each version that lost a conflict under
/// `.godwit/conflicts/WRITE_ID/KEY` until the version is restored or dropped.
namespace godwit::replica {

/// An entry of the conflict archive.
struct Archived {
  std::string name;  ///< "WRITE_ID/KEY"; truncated if too long
  std::string key;
  Version version;  ///< epoch 0 for an external write
  Bytes size = 0;
  WallTime kept_since{};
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

/// Returns the store key "`folder`WRITE_ID`suffix`/`key`" for a copy of version `dot`, truncated to
/// the maximum key length. Archive entries and safety copies are named in this way.
[[nodiscard]] std::string copy_key(std::string_view folder, const catalog::Dot& dot,
                                   const std::string& key, std::string_view suffix = "");
/// Sets the put options for a copy of `key`. Saves `key` in the metadata if the name is truncated.
void prepare_archive_copy(const std::string& key, PutOptions& copy);
/// Returns the key that `copy` was made from. REQUIRES: `copy_key` named `copy`, below `folder`.
[[nodiscard]] std::string original_key(const ObjectInfo& copy, std::string_view folder);

/// Returns up to `limit` archive entries after the name `start_after`, in name order.
/// Cost: a listing, and a HEAD per entry.
[[nodiscard]] Task<std::vector<Archived>> list_archive(const Context& context, Store& store,
                                                       const std::string& start_after,
                                                       std::size_t limit);
/// Returns the names of the first 1000 unreviewed conflicts. Cost: a listing up to the last of
/// them.
[[nodiscard]] Task<std::vector<std::string>> archived_names(const Context& context, Store& store);
/// Opens the entry `name` for reading. The result has the object's original key, and the metadata
/// that the user wrote. Errors: not_found.
[[nodiscard]] Task<ReadResult> open_archived(const Context& context, Store& store,
                                             const std::string& name);
/// Deletes the entry `name` permanently. Errors: not_found.
[[nodiscard]] Task<void> drop_archived(const Context& context, Store& store,
                                       const std::string& name);
/// Deletes the entries archived before `oldest`, by the store's clock. Under
/// ConflictPolicy::manual, deletes only resolved entries. Cost: a listing.
[[nodiscard]] Task<void> drop_archived_before(const Context& context, Store& store, WallTime oldest,
                                              ConflictPolicy policy);

}  // namespace godwit::replica
