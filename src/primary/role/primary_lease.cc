#include "primary/role/primary_lease.h"

#include <algorithm>

#include "group/ping.h"

namespace godwit::primary {
namespace {

asio::awaitable<void> record_if_unreachable(Context context, Member& member, Duration timeout,
                                            StoreNames& unreachable) {
  if (!co_await group::ping(context, member, timeout)) unreachable.insert(member.name());
}

}  // namespace

Member& LocalNode::watched_store() const {
  const ReplicaSet& replicas = group.replicas();
  const std::vector<Member*>& stores = replicas.members();
  const auto primary = std::ranges::find(stores, role.primary(), &Member::name);
  if (primary != stores.end()) return **primary;
  return *std::ranges::min(stores, {}, [&replicas](const Member* store) {
    const group::TargetRole settings = replicas.role_of(store->name());
    return std::pair(settings.is_read_replica, settings.priority);
  });
}

asio::awaitable<StoreNames> LocalNode::ping_targets(const Context& context,
                                                    std::string only) const {
  StoreNames unreachable;
  TaskGroup pings(world.executor());
  for (Member* const member : group.replicas().members()) {
    if (only.empty() ? member->name() == role.primary() : member->name() != only) continue;
    pings.spawn(record_if_unreachable(context, *member, failover.check_timeout, unreachable));
  }
  co_await pings.join();
  co_return unreachable;
}

Task<void> LocalNode::probe_candidate(const Context& context, Member& candidate) const {
  const Duration timeout = group.options().health_check_timeout;
  const Context limited = context.with_timeout(timeout);
  // Write nothing to a store that may belong to another group.
  if (!candidate.replica->readiness().may_be_probed)
    GODWIT_CO_CHECK(co_await candidate.replica->until(limited, replica::Ready::open));
  if (const Result<void> committed = co_await candidate.replica->probe_catalog(limited);
      !committed) {
    co_return fail(Error(Code::unavailable, "catalog: " + committed.error().message())
                       .caused_by(committed.error()));
  }
  GODWIT_CO_CHECK(co_await group::write_probe_object(limited, candidate, timeout));
  co_await group::remove_probe_object(context, candidate, failover.check_timeout);
  // The probe can fit where the clients' objects do not.
  const auto is_out_of_space = [](const group::Follower* follower) {
    return follower->queue().is_store_full();
  };
  if (std::ranges::any_of(group.replicas().followers_of(candidate), is_out_of_space))
    co_return fail(Code::no_space, "the store is out of space");
  co_return Result<void>();
}

std::optional<Result<void>> LocalNode::assess(const Member& primary) const {
  std::optional<Result<void>> checked = detector.last_result();
  if (!checked || !*checked || !primary.health.is_broken()) return checked;
  // The store responds but is unhealthy: its disk may have been replaced, or may reject writes.
  return primary.health.check();
}

catalog::VersionVector begun_writes(const Member& store) {
  const catalog::ReplicaState& own = store.replica->self();
  catalog::VersionVector writes = own.clock;
  if (own.counter > 0) writes.raise({.replica = own.id, .counter = own.counter});
  return writes;
}

}  // namespace godwit::primary
