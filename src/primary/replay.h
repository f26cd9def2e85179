#pragma once

#include "primary/peer.h"
#include "primary/policy.h"

// What becomes of the writes that a diverged log has, and the tombstones that decide it.
//
// Such a write becomes a review item. With automatic replay, the primary then acts as a client: it
// fetches the item's body, and makes the write current unless the key has a later write. A delete
// leaves a *tombstone* with its time, so that a delete can be set aside, and can be that later
// write. The *horizon* is the time of the last tombstone that has been dropped (jump.h).
//
// Another program's write at a target takes the same way, but conflict.h decides about it.
namespace godwit::log {

/// How two logs have diverged.
struct Divergence {
  EpochEnds common;
  bool is_proven = false;  ///< No acknowledged write has diverged.
  bool replays = false;    ///< The diverged puts and deletes take effect without an operator.
};

/// Returns the row that keeps the diverged `row`, if any: a review item, a record that is never
/// undone, or a protection.
[[nodiscard]] OptionalRow set_aside(const format::Row& row, const Divergence& divergence);

/// Returns true if `item`, a result of `set_aside`, is a bucket's record or a locked version.
[[nodiscard]] bool is_protection(const format::Row& item);
/// Adds to `draft` whatever `protection` forbids and the current rows allow. A locked version that
/// is gone becomes a review item, if its body `is_unused`. Errors: the catalog's.
[[nodiscard]] Result<void> tighten(Draft& draft, const format::Row& protection, bool is_unused,
                                   const RecordTightener& tighten_bucket);

/// Returns true if `item`, a row of REVIEW, is a write that a failover has voided. Such an item
/// without a body is a delete.
[[nodiscard]] inline bool is_set_aside(const format::Row& item) { return item.has_diverged_at(); }

/// Records in each of `items` how `writer`, the store with the diverged log, has seen the item's
/// bucket. No write is replayed into another bucket of that name. Errors: the catalog's.
[[nodiscard]] Task<void> bind_to_buckets(const Context& context, Replica& writer,
                                         std::span<format::Row> items);

/// Replays the items that await their replay, in the order of their writes. Returns false if an
/// item still waits for a body. REQUIRES: no target is handing over. Errors: those of a write.
[[nodiscard]] Task<bool> replay_set_aside(const Context& context, Replica& primary,
                                          const Policy& policy);

/// Drops the tombstones that no target can need. `is_known` says whether all targets have a change.
/// Errors: those of a write.
[[nodiscard]] Task<void> drop_tombstones(const Context& context, Replica& primary,
                                         std::function<bool(const Position&)> is_known);

}  // namespace godwit::log
