#pragma once

#include <string>
#include <vector>

#include "catalog/rules.h"
#include "godwit/types.h"
#include "replica/replica.h"

/// The conflict archive: versions that have lost a conflict, each in a store that had it, as
/// `.godwit/conflicts/DOT/KEY`, until somebody restores or drops it.
namespace godwit::replica {

/// One object in it.
struct Archived {
  std::string name;  ///< "DOT/KEY"; a long one is cut
  std::string key;
  Version version;  ///< of epoch 0 where others have written it
  Bytes size = 0;
  WallTime kept_since{};
};

/// Where the body of a version is kept. A key that would be too long so is cut.
[[nodiscard]] std::string archive_key(const catalog::Dot& dot, const std::string& key);
/// The same of one that a person has had replaced: it is kept, and waits for nobody.
[[nodiscard]] std::string resolved_key(const catalog::Dot& dot, const std::string& key);
[[nodiscard]] bool is_resolved(std::string_view name);
/// Makes an archived copy tell its key, where its name cannot.
void note_key(const std::string& key, PutOptions& copy);

/// What the store of a replica keeps beyond the name `start_after`, in the order of names. Cost: a
/// listing, and a look at each.
[[nodiscard]] Task<std::vector<Archived>> list_archive(const Context& context, Store& store,
                                                       const std::string& start_after,
                                                       std::size_t most);
/// The first names alone, but for those that are resolved. Cost: a page of a listing.
[[nodiscard]] Task<std::vector<std::string>> archived_names(const Context& context, Store& store);
/// The key of what is kept as `name`. Failure: not_found.
[[nodiscard]] Task<std::string> archived_key(const Context& context, Store& store,
                                             const std::string& name);
/// Has `writer` write what `store` keeps as `name`, as the newest version of its key. It is kept no
/// longer, but what it replaces is. `replaced`: as PutRequest. Failure: not_found; those of
/// `Replica::put`.
[[nodiscard]] Task<Written> restore_archived(const Context& context, Store& store, Replica& writer,
                                             const std::string& name,
                                             const catalog::Clock& replaced);
/// Removes it for good. Failure: not_found.
[[nodiscard]] Task<void> drop_archived(const Context& context, Store& store,
                                       const std::string& name);
/// Removes for good what is kept since before `oldest`, by the store's clock; under
/// ConflictPolicy::manual only what is resolved. Cost: a listing.
[[nodiscard]] Task<void> drop_archived_before(const Context& context, Store& store, WallTime oldest,
                                              ConflictPolicy policy);

}  // namespace godwit::replica
