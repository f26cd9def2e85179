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

/// Why a person should look at an object.
enum class ReviewKind : std::uint8_t {
  /// A version has lost a conflict, or was replaced by a repair. It is in the conflict archive for
  /// `ReplicationConfig::conflict_retention`; under ConflictPolicy::manual until it is resolved.
  conflict,
  /// A store does not take a write: it cannot hold the key, or `max_retry_attempts` have failed.
  dead_letter,
  /// Others have removed it from one store, beyond `Detection::most_removals`. The rest keep it.
  removal
};

/// What a person can do about it.
enum class ReviewAction : std::uint8_t {
  retry,    ///< of a dead letter: it is tried again now
  restore,  ///< the loser of a conflict becomes a new write; what was removed is put back
  drop      ///< the loser of a conflict goes for good; the removal is made in all stores
};

// The names used in JSON and on the command line: "dead_letter".
[[nodiscard]] std::string_view to_string(ReviewKind kind);
[[nodiscard]] std::string_view to_string(ReviewAction action);
// Failure: invalid_argument, with the nearest name.
[[nodiscard]] Result<ReviewKind> parse_review_kind(std::string_view name);
[[nodiscard]] Result<ReviewAction> parse_review_action(std::string_view name);

/// An object that a person should look at.
struct ReviewItem {
  /// For `ReplicatedStore::resolve`: "conflict/WRITE/KEY", "dead_letter/STORE/KEY" or
  /// "removal/STORE/KEY".
  std::string id;
  ReviewKind kind = ReviewKind::conflict;
  std::string key;
  std::string store;        ///< where it is so; of a conflict the first one that keeps the loser
  std::string region;       ///< of a conflict: where the loser was written; "": by others
  std::string reason;       ///< in words: the error of a dead letter
  Bytes size = 0;           ///< of the version that it is about; 0 also where that is not known
  WallTime written{};       ///< of that version
  WallTime since{};         ///< it is on the list
  std::uint32_t tries = 0;  ///< of a dead letter, since the process began
  std::optional<WallTime> next_try = {};  ///< of one that is tried again by itself
};

/// Which of them are wanted.
struct ReviewQuery {
  std::optional<ReviewKind> kind = {};  ///< absent: all
  std::string store = {};               ///< "": all that this node serves
  std::string start_after = {};         ///< an id; "": from the start
  std::size_t most = 1000;
};

struct ReviewPage {
  std::vector<ReviewItem> items;     ///< in the order of their ids; fewer than `most`: the last
  std::vector<std::string> skipped;  ///< stores that did not answer: their conflicts are missing
};

}  // namespace godwit
