#include "replica/upkeep/tombstone_collector.h"

#include <algorithm>
#include <utility>

#include "replica/state/archive.h"

namespace godwit::replica {
namespace {

constexpr Duration kMinReviewPause = std::chrono::seconds(1);
constexpr Duration kMaxReviewPause = std::chrono::minutes(15);

/// Returns true if a tombstone may be the only proof that a set-aside put in this store is
/// superseded. Cost: one page of a listing.
Task<bool> does_review_need_tombstones(const Context& context, ReplicaCore& core) {
  constexpr std::size_t kMaxExamined = 999;
  const Context bounded = context.with_timeout(core.options.probe_timeout);
  const std::string start(kSetAsideNames);
  GODWIT_CO_TRY(const auto page, co_await list_archive(bounded, core.store, start, kMaxExamined));
  if (page.size() == kMaxExamined) co_return true;
  for (const Archived& entry : page) {
    const auto write = parse_set_aside(entry.name);
    if (!write || !write->is_put() || write->kind == SetAside::Kind::superseded) continue;
    const std::string key(catalog::client_key_of(entry.key));
    GODWIT_CO_TRY(const catalog::Entry row, co_await core.catalog.find_latest(context, key));
    if (row.record.versions.empty() && last_change(row.record).epoch > write->origin.epoch)
      co_return true;
  }
  co_return false;
}

}  // namespace

Task<void> TombstoneCollector::collect(const Context& context) {
  const std::vector<catalog::ReplicaId> peers = core_.peer_ids();
  const bool have_all_reported = std::ranges::count(peers, 0U) == 0;
  if (!have_all_reported) co_return Result<void>();
  const auto is_in_goal = [this](catalog::ReplicaId peer) { return feed_ends_.contains(peer); };
  if (!std::ranges::all_of(peers, is_in_goal)) goal_ = settled_;  // a peer is new or has a new ID
  if (goal_ > settled_ && core_.world.mono_now() >= next_review_ && has_reached_goal()) {
    GODWIT_CO_TRY(const bool are_needed, co_await does_review_need_tombstones(context, core_));
    if (peers != core_.peer_ids()) co_return Result<void>();
    if (!are_needed) settled_ = goal_;
    review_pause_ =
        are_needed ? std::clamp(2 * review_pause_, kMinReviewPause, kMaxReviewPause) : Duration();
    next_review_ = core_.world.mono_now() + review_pause_;
  }
  GODWIT_CO_TRY(const catalog::FeedPosition waiting, co_await drop(context, peers));
  // Keep an earlier goal until it is reached: under constant writes, the feed ends keep moving.
  if (waiting == 0 || goal_ > settled_) co_return Result<void>();
  co_return co_await set_goal(context, waiting);
}

/// Returns the last position of a tombstone that waits for `settled_`, or 0.
Task<catalog::FeedPosition> TombstoneCollector::drop(const Context& context,
                                                     const std::vector<catalog::ReplicaId>& peers) {
  constexpr Duration kMaxRound = std::chrono::seconds(4);  // the store's health checks wait
  const Context round = context.with_timeout(kMaxRound);
  catalog::FeedPosition waiting = 0;
  do {
    auto step = [&peers, settled = settled_, after = next_](catalog::CatalogTables& tables,
                                                            catalog::RowBatch& changes) {
      return tables.collect(changes, peers, settled, after);
    };
    GODWIT_CO_TRY(const auto collected, co_await core_.catalog.write(step, kv::Durability::later));
    waiting = std::max(waiting, collected.waiting);
    next_ = collected.next;
  } while (next_ != 0 && round.check() && peers == core_.peer_ids());
  co_return waiting;
}

/// REQUIRES: `feed_ends_` has an entry for each peer.
bool TombstoneCollector::has_reached_goal() const {
  const catalog::ReplicaState& self = core_.catalog.self();
  return std::ranges::all_of(core_.peer_ids(), [&](catalog::ReplicaId peer) {
    GODWIT_ASSERT(feed_ends_.contains(peer));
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
