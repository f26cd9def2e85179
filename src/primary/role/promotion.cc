#include "primary/role/promotion.h"

#include <algorithm>

namespace godwit::primary {

Result<void> check_readable(const group::ReplicaSet& replicas, const GroupState& state,
                            const group::StoreNames& readable, const std::string& successor) {
  const group::GroupOptions& options = replicas.options();
  group::StoreNames missing;
  std::size_t targets = 0;
  for (const MemberState& member : state.members) {
    const std::string& name = member.name;
    const bool may_hold_commits =
        member.is_in_sync() || (state.inherits_commits && member.is_behind());
    const bool votes = options.mode == Mode::sync || !replicas.role_of(name).is_read_replica;
    if (name == state.primary || !may_hold_commits || !votes) continue;
    // A sibling matters only for the writes that it has acknowledged to an earlier primary.
    if (are_siblings(replicas, name, state.primary) && !state.inherits_commits) continue;
    ++targets;
    if (!readable.contains(name)) missing.insert(name);
  }
  // In an `async` group, a protection commits on one target.
  const std::size_t acks = options.mode == Mode::async ? 1 : options.min_sync_replicas;
  const bool may_hide_writes = options.mode != Mode::sync && missing.size() >= acks;
  // Only the node that decides needs a majority, unless the targets may lack earlier commits.
  const bool lacks_majority =
      (successor.empty() || state.inherits_commits) && 2 * missing.size() >= targets;
  if (missing.empty() || (!lacks_majority && !may_hide_writes)) return {};
  return fail(
      Code::unavailable,
      *missing.begin() + " is also unreachable and may hold writes that no other store has");
}

bool is_deposed(const group::ReplicaSet& replicas, const std::string& store,
                const std::string& primary, const std::string& successor) {
  return store == primary ||
         (are_siblings(replicas, store, primary) && !are_siblings(replicas, successor, primary));
}

void record_promotion(const group::ReplicaSet& replicas, GroupState& state,
                      const std::string& successor, MoveKind kind) {
  if (kind != MoveKind::failover) return state.promote(successor, kind);
  const GroupState before = state;
  const auto holds_commits = [&](const MemberState& member) {
    return member.is_in_sync() &&
           may_acknowledge(replicas, member.name, before.primary, replicas.options().mode);
  };
  // A store that acknowledges nothing stays in sync while the primary commits alone.
  const bool has_committed_alone = std::ranges::none_of(before.members, holds_commits);
  for (MemberState& member : state.members) {
    if (!member.is_in_sync() || member.name == before.primary) continue;
    if (is_deposed(replicas, member.name, before.primary, successor)) {
      member.standing = Standing::behind;
      member.is_unmerged = member.is_unmerged || before.inherits_commits;
    } else if (member.name == successor || are_siblings(replicas, member.name, successor)) {
      // The failover is then forced, and lands on the successor's own state.
      if (has_committed_alone) member.standing = Standing::behind;
    }
  }
  state.promote(successor, kind);
  for (MemberState& member : state.members)
    member.is_former = is_deposed(replicas, member.name, before.primary, successor);
}

}  // namespace godwit::primary
