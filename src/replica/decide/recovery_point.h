#pragma once

#include <cstdint>
#include <span>
#include <unordered_set>

// How far a store can apply the entries of one bucket.
//
// A target receives entries in order, and their bodies in any order. A replaced body
// may never arrive. A prefix of the entries is therefore *complete* if the store has the
// last body of each row that the prefix changes. The longest complete prefix is the bucket's
// recovery point: a former state of the primary, which needs no other store.
namespace godwit::log {

enum class BodyStatus : std::uint8_t {
  held,     ///< The store holds the body durably, or the change has no body.
  awaited,  ///< The change cannot be applied before its body has arrived.
  excused   ///< The entry or a durable note permits applying the change with a missing body.
};

/// One row change of a received entry.
struct RowChange {
  std::uint64_t index = 0;  ///< of the entry, which all pieces of a large entry share
  std::uint64_t row = 0;    ///< equal for all changes of the same row
  BodyStatus body = BodyStatus::held;
};

/// Returns the index of the last entry of the longest complete prefix of `changes`, or `applied` if
/// no prefix is complete.
/// REQUIRES: `changes` has all pieces of each entry, in order, beginning with the first after
/// `applied`.
[[nodiscard]] inline std::uint64_t recovery_point(std::uint64_t applied,
                                                  std::span<const RowChange> changes) {
  std::unordered_set<std::uint64_t> incomplete_rows;
  for (std::size_t i = 0; i < changes.size(); ++i) {
    const RowChange& change = changes[i];
    if (change.body == BodyStatus::awaited) {
      incomplete_rows.insert(change.row);
    } else {
      incomplete_rows.erase(change.row);
    }
    const bool ends_entry = i + 1 == changes.size() || changes[i + 1].index != change.index;
    if (ends_entry && incomplete_rows.empty()) applied = change.index;
  }
  return applied;
}

}  // namespace godwit::log
