#pragma once

#include <string>

#include "coordination/coordinator.h"
#include "group/replica_set.h"

/// The rules of a promotion that depend on which node serves which store. The primary's siblings
/// (group::are_siblings) can fail together with the primary, so a failover never depends on them.
/// For example, node A serves the primary a and its sibling a2, and node B serves b:
///
///   t=0   A `semi_sync` write commits on a and b. The store a2 copies it in the background.
///   t=1   A is lost. B promotes b, and records both a and a2 as former primaries.
///   t=60  A returns. Both stores catch up, and either of them can acknowledge a write of b.
///
/// Source: decision 0080; tests/model/members/siblings.py. Thread safety: engine executor only.
namespace godwit::primary {

/// Checks that a failover cannot hide acknowledged writes if it reads only the `readable` stores.
/// `successor` is as for PrimaryLease::check_quorum. Errors: unavailable.
[[nodiscard]] Result<void> check_readable(const group::ReplicaSet& replicas,
                                          const GroupState& state,
                                          const group::StoreNames& readable,
                                          const std::string& successor);

/// Returns true if a failover from `primary` to `successor` replaces `store`. A failover to another
/// node replaces all stores of the primary's node.
[[nodiscard]] bool is_deposed(const group::ReplicaSet& replicas, const std::string& store,
                              const std::string& primary, const std::string& successor);

/// Calls GroupState::promote, and records what a failover means for the siblings of both primaries.
void record_promotion(const group::ReplicaSet& replicas, GroupState& state,
                      const std::string& successor, MoveKind kind);

}  // namespace godwit::primary
