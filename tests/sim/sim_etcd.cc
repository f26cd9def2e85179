#include "sim/sim_etcd.h"

#include "sim/node_world.h"

namespace godwit::sim {

Task<void> SimEtcd::travel(const Context& context) {
  GODWIT_CO_CHECK(co_await context.sleep(up_to(state_.world, latency)));
  const MonoTime now = state_.world.mono_now();
  std::erase_if(state_.leases, [now](const auto& lease) { return lease.second.end <= now; });
  const auto is_orphan = [this](const auto& row) {
    return row.second.lease != 0 && !state_.leases.contains(row.second.lease);
  };
  if (std::erase_if(state_.rows, is_orphan) > 0) ++state_.revision;
  if (happens(state_.world, loss) || !is_connected_())
    co_return fail(Code::unavailable, "no response");
  co_return Result<void>();
}

Task<void> SimEtcd::send(const Context& context, std::int64_t lease) {
  GODWIT_CO_CHECK(co_await travel(context));
  if (lease == 0 || state_.leases.contains(lease)) co_return Result<void>();
  co_return fail(Code::not_found, "the lease has ended");
}

Task<etcd::Snapshot> SimEtcd::list(const Context& context, const std::string& prefix) {
  GODWIT_CO_CHECK(co_await travel(context));
  etcd::Snapshot snapshot{state_.revision};
  for (const auto& [key, row] : state_.rows) {
    if (key.starts_with(prefix)) snapshot.keys.push_back(row);
  }
  GODWIT_CO_CHECK(co_await travel(context));
  co_return snapshot;
}

Task<void> SimEtcd::wait(const Context& context, const std::string& /*prefix*/,
                         std::int64_t revision) {
  while (state_.revision == revision) GODWIT_CO_CHECK(co_await travel(context));
  co_return Result<void>();
}

Task<void> SimEtcd::replace(const Context& context, const etcd::KeyValue& next) {
  GODWIT_CO_CHECK(co_await send(context, next.lease));
  const auto row = state_.rows.find(next.key);
  if (next.changed != (row == state_.rows.end() ? 0 : row->second.changed))
    co_return fail(Code::precondition_failed, "changed");
  state_.rows[next.key] = {next.key, next.value, next.lease, ++state_.revision};
  co_return co_await travel(context);
}

Task<std::int64_t> SimEtcd::grant(const Context& context, std::chrono::seconds ttl) {
  GODWIT_CO_CHECK(co_await travel(context));
  const std::int64_t lease = ++state_.last_lease;
  state_.leases[lease] = {ttl, state_.world.mono_now() + ttl};
  GODWIT_CO_CHECK(co_await travel(context));
  co_return lease;
}

Task<void> SimEtcd::renew(const Context& context, std::int64_t lease) {
  GODWIT_CO_CHECK(co_await send(context, lease));
  EtcdState::Lease& held = state_.leases.at(lease);
  held.end = state_.world.mono_now() + held.ttl;
  co_return co_await travel(context);
}

Task<etcd::Lease> SimEtcd::time_to_live(const Context& context, std::int64_t lease) {
  GODWIT_CO_CHECK(co_await send(context, lease));
  const EtcdState::Lease& held = state_.leases.at(lease);
  const etcd::Lease response{.left = held.end - state_.world.mono_now(), .granted = held.ttl};
  GODWIT_CO_CHECK(co_await travel(context));
  co_return response;
}

Task<void> SimEtcd::revoke(const Context& context, std::int64_t lease) {
  GODWIT_CO_CHECK(co_await send(context, lease));
  state_.leases.erase(lease);
  co_return co_await travel(context);
}

}  // namespace godwit::sim
