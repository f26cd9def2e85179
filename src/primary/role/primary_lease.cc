#include "primary/role/primary_lease.h"

#include "group/ping.h"

namespace godwit::primary {
namespace {

asio::awaitable<void> record_if_unreachable(Context context, Member& member, Duration timeout,
                                            StoreNames& unreachable) {
  if (!co_await group::ping(context, member, timeout)) unreachable.insert(member.name());
}

}  // namespace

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

std::optional<Result<void>> LocalNode::assess(const Member& primary) const {
  std::optional<Result<void>> checked = detector.last_result();
  if (!checked || !*checked || primary.health.health() != Health::unhealthy) return checked;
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
