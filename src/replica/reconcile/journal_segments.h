#pragma once

#include "replica/state/replica_core.h"

/// The objects of a store's delete journal (primary/commit/delete_journal.h). A *segment* holds
/// tombstones that the store has applied. A tombstone never defeats a later write of its key, so an
/// outdated segment is harmless. Thread safety: engine executor only.
namespace godwit::replica {

/// Returns true if the group's deletes must last, and all catalogs can be lost with one disk.
[[nodiscard]] inline bool may_have_journal(const ReplicaCore& core) {
  return core.options.remembers_state && core.options.mode != Mode::async;
}

/// Returns true if the store key `name` is a segment, and one process serves all stores. An `async`
/// process writes no segment, but obeys and keeps the segments of earlier processes.
[[nodiscard]] bool is_journal_segment(const ReplicaCore& core, std::string_view name);

/// Encodes `tombstone` for a segment. Encoded tombstones can be concatenated.
[[nodiscard]] std::string encode_for_journal(const catalog::FeedEntry& tombstone);

/// Creates or replaces the segment `id` with the encoded `tombstones`. Errors: store errors.
[[nodiscard]] Task<void> write_journal_segment(const Context& context, const ReplicaCore& core,
                                               std::uint64_t id, std::string_view tombstones);

/// Adds the tombstones of the segments among the store keys `names` to the catalog. Logs and skips
/// a damaged segment. Call before the store opens. Errors: store and catalog errors.
[[nodiscard]] Task<void> import_journal(const Context& context, const ReplicaCore& core,
                                        std::vector<std::string> names);

/// Deletes all segments. Cost: a listing, and a request per segment. Errors: store errors.
[[nodiscard]] Task<void> remove_journal(const Context& context, const ReplicaCore& core);

}  // namespace godwit::replica
