#pragma once

#include <string>

#include "replica/copy/fetcher.h"

/// With `degrade`, a target's hole commits a put, so the primary has the only body. A failover can
/// undo the write that replaces this body. Two rules protect the put (decision 0075):
///
/// 1. A write that begins while the primary knows of holes first copies the body that it replaces.
/// 2. A write that began earlier must commit before the put is acknowledged.
///
/// Without `degrade`, a hole commits only a failed put that cannot be undone. Rule 1 keeps that put
/// readable too, but never fails a write, because no acknowledged data is at risk.
///
/// Thread safety: engine executor only.
namespace godwit::replica {

/// Returns true with `degrade`, where the primary may have the only body of an acknowledged put.
[[nodiscard]] bool commits_with_holes(const ReplicaCore& core);

/// Returns true if the group's primaries follow rule 1.
[[nodiscard]] bool keeps_bodies_for_holes(const ReplicaCore& core);

/// Returns the name of the kept copy of `body`, which is a `body_id` of `key`.
[[nodiscard]] std::string hole_body_key(const std::string& key, const std::string& body);

/// Returns true if a failover that loses this primary's next write of `key` may land on a hole.
[[nodiscard]] bool may_fail_over_to_hole(const ReplicaCore& core, const std::string& key);

/// Copies the body of `old` to its `hole_body_key`, unless the body is safe elsewhere. Succeeds
/// without a copy if no retry could make one, or if a delete finds the store full.
/// REQUIRES: the intent of the write that replaces `old` is logged.
/// Errors, only with `degrade`: no_space, throttled or unavailable, all not_applied. The write must
/// then fail.
[[nodiscard]] Task<void> keep_for_hole(const Context& context, ReplicaCore& core, Fetcher& fetcher,
                                       const Held& held, const catalog::Entry& old);

/// Waits until the unfinished write of `key`, if any, has an outcome. Returns true if `write` is
/// then no version of the key. Errors: those of `context` and of the catalog.
[[nodiscard]] Task<bool> is_replaced_meanwhile(const Context& context, const ReplicaCore& core,
                                               const std::string& key, catalog::Dot write);

/// Deletes the copies of `keep_for_hole` that no hole needs. Returns true if others remain.
[[nodiscard]] Task<bool> sweep_kept_for_holes(const Context& context, ReplicaCore& core);

}  // namespace godwit::replica
