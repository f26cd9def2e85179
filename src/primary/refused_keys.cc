#include "primary/refused_keys.h"

#include <algorithm>

namespace godwit::primary {
namespace {

Task<std::vector<catalog::FeedEntry>> refused_by(const Context& context,
                                                 const group::ReplicaSet& replicas,
                                                 const replica::Peer& store) {
  for (replica::RemoteReplica* const remote : replicas.options().remote) {
    if (remote == &store) co_return co_await remote->refused_keys(context);
  }
  GODWIT_CO_TRY(const group::Member* const member, replicas.find(store.name()));
  co_return co_await member->replica->applier().refused_keys();
}

}  // namespace

asio::awaitable<void> add_refused_keys(const Context& context, const group::ReplicaSet& replicas,
                                       const replica::Peer& to, MoveReport& report) {
  if (to.self().refused == 0) co_return;
  const auto refused = co_await refused_by(context, replicas, to);
  if (!refused || refused->size() < to.self().refused) report.exact = false;
  if (!refused) co_return;
  const std::vector<replica::Peer*> stores = replicas.peers();
  const auto primary = std::ranges::find(stores, report.from, &replica::Peer::name);
  const std::string& region = primary == stores.end() ? to.region() : (*primary)->region();
  for (const catalog::FeedEntry& entry : *refused) {
    const auto* const version = chosen(replicas.options().policy, entry.record.versions);
    const bool is_listed = std::ranges::count(report.at_risk, entry.key, &WriteAtRisk::key) > 0;
    if (version == nullptr || is_listed || entry.key.starts_with(kOwnKeys)) continue;
    ++report.lacking;
    report.at_risk.push_back(
        {.key = entry.key, .version = replica::public_version(*version, region)});
  }
}

}  // namespace godwit::primary
