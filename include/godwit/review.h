#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "godwit/error.h"
#include "godwit/units.h"

namespace godwit {

/// The reason why an object needs an operator's attention.
enum class ReviewKind : std::uint8_t {
  /// A version lost a conflict or was replaced by a repair. The conflict archive keeps the version
  /// for `ReplicationConfig::conflict_retention`, or until resolved under ConflictPolicy::manual.
  conflict,
  /// A store rejects a write: it cannot hold the key, or `max_retry_attempts` attempts failed.
  /// In a group with a primary, a refusal of a single object leaves a hole (TargetStatus::holes).
  dead_letter,
  /// The object was deleted externally from one store after `Detection::max_deletes_per_hour` was
  /// exceeded. The other stores still hold the object.
  removal,
  /// A failover has voided a write that may have been acknowledged. The item never expires.
  set_aside,
  /// The last scan of a store could not read a folder or a file, or found a name that is no object,
  /// such as a symbolic link. Only a query for this kind returns the latter. No action applies.
  no_copy
};

/// The ways in which an operator can resolve a review item.
enum class ReviewAction : std::uint8_t {
  retry,  ///< retry a dead letter now
  /// Make a conflict's losing version current, restore a deleted object, or repeat a set-aside put
  /// or delete unless its key has changed since.
  restore,
  drop,      ///< discard a conflict's loser or a set-aside write, or apply a removal to all stores
  overwrite  ///< repeat a set-aside write in any case, and archive the object that it replaces
};

// Return the names used in JSON and on the command line, such as "dead_letter".
[[nodiscard]] std::string_view to_string(ReviewKind kind);
[[nodiscard]] std::string_view to_string(ReviewAction action);
// Parse names such as "dead_letter". Errors: invalid_argument, with the closest valid name.
[[nodiscard]] Result<ReviewKind> parse_review_kind(std::string_view name);
[[nodiscard]] Result<ReviewAction> parse_review_action(std::string_view name);

/// An object that needs an operator's attention.
struct ReviewItem {
  /// The ID to pass to `ReplicatedStore::resolve`: "conflict/WRITE/KEY", "dead_letter/STORE/KEY",
  /// "removal/STORE/KEY" or "set_aside/WRITE/KEY". Set-aside writes sort from oldest to newest.
  std::string id;
  ReviewKind kind = ReviewKind::conflict;
  std::string key;
  std::string store;        ///< the affected store; for a conflict, a store with the loser
  std::string region;       ///< conflicts: origin of the losing version; empty if external
  std::string reason;       ///< human-readable; for a dead letter, the error
  Bytes size = 0;           ///< size of the affected version; 0 if unknown
  WallTime written{};       ///< when the affected version was written
  WallTime since{};         ///< when the item was added to the list
  std::uint32_t tries = 0;  ///< dead letters: the failed attempts
  /// Set-aside writes: "put", "delete", or "other" for a change that can only be dropped.
  std::string operation = {};
  bool is_superseded = false;  ///< set-aside writes: the key has changed, so `restore` would fail
};

/// Filters and pagination for `ReplicatedStore::review`.
struct ReviewQuery {
  std::optional<ReviewKind> kind = {};  ///< absent: all kinds
  std::string store = {};               ///< empty: all stores that this node serves
  std::string start_after = {};         ///< an item ID; empty: start at the first item
  std::size_t most = 1000;              ///< maximum number of items per page
  std::string prefix = {};              ///< only the items whose keys start with this
};

struct ReviewPage {
  std::vector<ReviewItem> items;     ///< sorted by ID; fewer than `most` on the last page
  std::vector<std::string> skipped;  ///< unreachable stores, whose conflicts are omitted
};

}  // namespace godwit
