#pragma once

#include "primary/policy.h"
#include "replica/replica.h"

// Decides about another program's write at a target.
//
// The target reports the object as a review item, together with the version that the object has
// replaced there. Once the primary has fetched the body, the write takes effect if that version is
// still current. Otherwise the two writes *conflict*, and the loser stays for review.
namespace godwit::log {

enum class Verdict : std::uint8_t { primary, target, merge };

/// Returns which of two conflicting writes becomes current. `is_later` describes the target's
/// write, and `is_delete` the primary's.
[[nodiscard]] constexpr Verdict judge_conflict(ConflictPolicy policy, bool is_later,
                                               bool is_delete) {
  switch (policy) {
    case ConflictPolicy::primary_wins: return Verdict::primary;
    case ConflictPolicy::first_write_wins: return is_later ? Verdict::primary : Verdict::target;
    case ConflictPolicy::merge: return is_delete ? Verdict::target : Verdict::merge;
    case ConflictPolicy::last_write_wins:
    case ConflictPolicy::manual: break;
  }
  return is_later ? Verdict::target : Verdict::primary;
}

/// Decides about the review item `item`, whose body has arrived at `primary`. Bodies that the
/// merger rejects are treated as under ConflictPolicy::manual. Errors: those of a read and a write.
[[nodiscard]] Task<void> take_external_write(const Context& context, Replica& primary,
                                             const Policy& policy, const format::Row& item);

}  // namespace godwit::log
