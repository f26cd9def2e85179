#pragma once

#include <atomic>
#include <set>

#include "mesh/versions.h"
#include "replica/decide/draft.h"

// Keeps the KeyVersions of each key in the rows of a store's own log. All functions are pure, and
// their errors are those of the rows.
//
// The current version is the key's usual row, so reads, listings and the installer need no mesh.
// The row in CAUSALITY has the context and the other versions, whose bodies stay as review items,
// or in SIBLING if reads merge them. CHANGE lists each key once, in the order of the last changes.
namespace godwit::mesh {

/// The facts behind a store's decisions.
struct Rules {
  std::string store;
  std::string region;
  ConflictPolicy policy = ConflictPolicy::last_write_wins;
  /// A dot covers the earlier dots of its writer, even those that a restored store has lost. Each
  /// process therefore writes under a name of its own, until `knows_own_writes`. So does an import
  /// under an unknown key, because that object may be older than any write.
  std::string incarnation = {};
  std::atomic<bool> knows_own_writes = false;  ///< The store has read all other stores' changes.
};

[[nodiscard]] Result<KeyVersions> read_versions(const log::Rows& rows, const std::string& key);

/// Returns the row that keeps the body of `version`, unless that version is gone.
[[nodiscard]] Result<log::OptionalRow> find_row_of(const log::Rows& rows, const Sibling& version);

/// How a client's write differs from a plain replacement of the versions at its store.
struct Intent {
  VersionVector replaced = {};          ///< further writes, which the store may not have seen
  std::optional<HybridTime> time = {};  ///< of a backdated put, which replaces no later version
  bool includes_siblings = false;       ///< The put has merged all versions.
};

/// Records the client's write of `key` in `draft`, and returns the states of all keys in the entry,
/// `key` first. Empties the entry if the write changes nothing.
[[nodiscard]] Result<std::vector<KeyVersions>> track_write(log::Draft& draft, const Rules& rules,
                                                           const std::string& key,
                                                           const Intent& intent);

/// Records the other changes in `draft`, such as imports and dropped review items.
[[nodiscard]] Result<void> track(log::Draft& draft, const Rules& rules);

/// Records a row that was written before the store joined a mesh, or a part that a completion has
/// taken. One entry has no room for the tombstones of 10,000 parts.
[[nodiscard]] Result<void> track_later(log::Draft& draft, const std::string& key);

/// The results of the requests before a merge.
struct Fetched {
  std::set<std::string> staged = {};   ///< the IDs of the bodies that come with the entry
  std::set<std::string> missing = {};  ///< the IDs of the bodies that the installer will fetch
  bool has_hole = false;               ///< A missing body may never arrive.
  std::vector<std::pair<Dot, Dot>> repetitions = {};  ///< see `may_repeat`; the bytes are equal
};

/// Returns `own` after the merge of `offer`.
[[nodiscard]] KeyVersions merged(const KeyVersions& own, const KeyVersions& offer,
                                 const Rules& rules, const Fetched& fetched);

/// Merges `offer` into the rows. Errors: also unavailable if `fetched` or the entry's time no
/// longer suffices.
[[nodiscard]] Result<void> decide_merge(log::Draft& draft, const Rules& rules,
                                        const KeyVersions& offer, const Fetched& fetched);

/// Returns true if the row of CHANGE describes a key without a version.
[[nodiscard]] inline bool is_tombstone(const format::Row& change) {
  return !change.value().empty();
}

/// Forgets the deleted key that `change` describes, unless the key has changed since.
[[nodiscard]] Result<void> drop_tombstone(log::Draft& draft, const format::Row& change);

}  // namespace godwit::mesh
