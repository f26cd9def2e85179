#pragma once

#include "group/replica_set.h"

namespace godwit::group {

/// Declares the target `member` unhealthy while pushes wait for it, and its store or its catalog
/// has made no progress for kMaxStall. The waiting writes then drop the target like a silent site.
/// The target's own node judges, so a slow link or a slow primary never counts against the target.
///
/// Runs until `context` ends. Does nothing unless the group's writes wait for targets and may
/// degrade. Thread safety: engine executor only.
[[nodiscard]] asio::awaitable<void> watch_target(Context context, const ReplicaSet& replicas,
                                                 Member& member);

}  // namespace godwit::group
