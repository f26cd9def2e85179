#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "replica/log/position.h"

// The decisions of a jump, which takes a target to the primary's state without the entries between.
//
// Each row has the position and the time of its last change. A deleted row stays as a tombstone
// until every member has applied the delete and has handed over its set-aside writes, or until the
// tombstone's maximum age. A jump replaces the rows that either store has changed since their
// common point. The target sets aside each row whose position the primary's history lacks, and
// hands the set-aside rows to the primary later.
namespace godwit::log {

/// The latest index and the latest time among the tombstones that a store may have dropped. A jump
/// raises the target's horizon to the primary's.
struct Horizon {
  std::uint64_t index = 0;
  std::uint64_t time = 0;
};

enum class JumpScope : std::uint8_t {
  changed_rows,  ///< the rows and tombstones of either store that follow the common point
  all_rows
};

/// Returns which rows a jump has to compare.
[[nodiscard]] constexpr JumpScope scope_of_jump(const std::optional<Position>& common,
                                                const Horizon& target, const Horizon& primary) {
  const bool knows_deletes = common && common->index >= std::max(target.index, primary.index);
  return knows_deletes ? JumpScope::changed_rows : JumpScope::all_rows;
}

/// A put or a delete of one key. A replay keeps the time of the original write.
struct Write {
  std::uint64_t time = 0;  ///< a hybrid time, which no other write of the key has
  bool is_delete = false;
  /// The write had to wait for a target, so its client may have seen it fail (G2).
  bool needed_target = false;
};

enum class Handover : std::uint8_t {
  drop,    ///< The primary already has the write, or a later write makes the delete pointless.
  replay,  ///< The write becomes current, on condition that the key's row is still the same.
  review
};

/// Decides the fate of a set-aside write at a primary with automatic replay. `current` is the row
/// or the tombstone of the write's key. Times decide only between concurrent writes, under
/// last-write-wins, and a concurrent put that a replay replaces becomes a review item.
[[nodiscard]] constexpr Handover handover_of(const Write& write,
                                             const std::optional<Write>& current,
                                             const Horizon& horizon) {
  const bool is_later = write.time > (current ? current->time : horizon.time);
  if (is_later) return write.needed_target ? Handover::review : Handover::replay;
  const bool is_current = current && current->time == write.time;
  return is_current || write.is_delete ? Handover::drop : Handover::review;
}

}  // namespace godwit::log
