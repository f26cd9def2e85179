#include "replica/tombstone_collector.h"

#include <algorithm>
#include <utility>

namespace godwit::replica {

Task<void> TombstoneCollector::collect(const Context& context) {
  const std::vector<catalog::ReplicaId> peers = core_.peer_ids();
  const bool have_all_reported = std::ranges::count(peers, 0U) == 0;
  if (!have_all_reported) co_return Result<void>();
  const auto is_in_goal = [this](catalog::ReplicaId peer) { return feed_ends_.contains(peer); };
  if (!std::ranges::all_of(peers, is_in_goal)) goal_ = settled_;  // a peer is new or has a new ID
  if (goal_ > settled_ && has_reached_goal()) settled_ = goal_;
  auto step = [&peers, settled = settled_](catalog::CatalogTables& tables,
                                           catalog::RowBatch& changes) {
    return tables.collect(changes, peers, settled);
  };
  GODWIT_CO_TRY(const auto waiting, co_await core_.catalog.write(step, kv::Durability::later));
  // Keep an earlier goal until it is reached: under constant writes, the feed ends keep moving.
  if (waiting == 0 || goal_ > settled_) co_return Result<void>();
  co_return co_await set_goal(context, waiting);
}

/// REQUIRES: `feed_ends_` has an entry for each peer.
bool TombstoneCollector::has_reached_goal() const {
  const catalog::ReplicaState& self = core_.catalog.self();
  return std::ranges::all_of(core_.peer_ids(), [&](catalog::ReplicaId peer) {
    const catalog::FeedPage& page = feed_ends_.at(peer);
    return catalog::position_of(self.read_from, peer) >= page.end && self.clock.covers(page.clock);
  });
}

/// Asks each peer for the end of its change feed. REQUIRES: all peers have read up to `position`.
Task<void> TombstoneCollector::set_goal(const Context& context, catalog::FeedPosition position) {
  const Context bounded = context.with_timeout(core_.options.probe_timeout);
  const std::vector<Peer*> peers = core_.peers;
  feed_ends_.clear();
  for (Peer* const peer : peers) {
    if (!peer->last_error().empty()) co_return Result<void>();  // a later round retries
    const catalog::ReplicaId id = peer->self().id;
    GODWIT_CO_TRY(auto page, co_await peer->read_feed(bounded, catalog::kEndOfFeed, 1));
    feed_ends_[id] = std::move(page);
  }
  goal_ = position;
  co_return Result<void>();
}

}  // namespace godwit::replica
