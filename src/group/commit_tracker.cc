#include "group/commit_tracker.h"

#include <algorithm>
#include <functional>
#include <utility>
#include "coordination/coordinator.h"

namespace godwit::group {
namespace {

/// Limits for the number of remembered keys. Reading a forgotten key costs at most one round trip.
constexpr std::size_t kMinRecentKeys = 1024;
constexpr std::size_t kMaxRecentKeys = 100'000;

asio::awaitable<void> find_feed_end(const Context& context, const Member& primary,
                                    Result<catalog::FeedPosition>& end) {
  end = co_await primary.replica->feed_end(context);
}

/// Returns the voters that the roster counts, of which a commit needs `wanted`.
Voters counted_voters(const ReplicaSet& replicas, const Member& primary, std::size_t wanted) {
  const Roster& roster = replicas.roster();
  Voters voters;
  std::size_t counted = 0;
  for (const auto& [name, seat] : roster.seats) {
    if (!seat.is_counted) continue;
    if (!may_acknowledge(replicas, name, primary.name(), replicas.options().mode)) continue;
    ++counted;
    if (const replica::Peer* const peer = replicas.peer(name)) voters.targets.push_back(peer);
  }
  voters.needed = roster.requires_all ? counted : std::min(wanted, counted);
  return voters;
}

std::string unit_of(const std::string& key) { return std::string(catalog::client_key_of(key)); }

}  // namespace

Voters voters_of(const ReplicaSet& replicas, const Member& primary, Mode mode) {
  Voters voters;
  if (mode == Mode::async) return voters;
  const GroupOptions& options = replicas.options();
  const Roster& roster = replicas.roster();
  if (roster.keeper != nullptr && mode == options.mode) {
    if (mode == Mode::sync) return counted_voters(replicas, primary, kMaxTargets);
    voters = counted_voters(replicas, primary, options.min_sync_replicas);
    if (options.on_insufficient_acks == OnInsufficientAcks::fail) {
      voters.needed = std::max(voters.needed, options.min_sync_replicas);
    }
    return voters;
  }
  for (const replica::Peer* const peer : replicas.peers()) {
    const Seat seat = roster.of(peer->name());
    if (!seat.is_counted && roster.keeper == nullptr) continue;
    const bool is_absent = peer->self().is_paused || (seat.is_former && !seat.is_counted);
    if (mode == Mode::sync && is_absent) continue;
    if (may_acknowledge(replicas, peer->name(), primary.name(), mode))
      voters.targets.push_back(peer);
  }
  voters.needed = mode == Mode::sync ? voters.targets.size() : options.min_sync_replicas;
  return voters;
}

catalog::FeedPosition applied_position(const ReplicaSet& replicas, const Member& primary,
                                       const replica::Peer& target) {
  const auto& read_by = primary.replica->self().read_by;
  if (target.self().id != 0) return catalog::position_of(read_by, target.self().id);
  // The target has not reported its ID since this node started, so any unknown reader may be it.
  const std::vector<replica::Peer*> peers = replicas.peers();
  const auto id_of = [](const replica::Peer* peer) { return peer->self().id; };
  std::optional<catalog::FeedPosition> lowest;
  for (const auto& [reader, position] : read_by) {
    const bool is_unknown = std::ranges::count(peers, reader, id_of) == 0;
    if (is_unknown) lowest = std::min(lowest.value_or(position), position);
  }
  return lowest.value_or(0);
}

bool CommitTracker::is_enabled() const {
  return replicas_.roles().has_primary && replicas_.options().mode != Mode::async;
}

Voters CommitTracker::voters(const Member& primary) const {
  if (is_enabled()) return voters_of(replicas_, primary, replicas_.options().mode);
  return counted_voters(replicas_, primary, 1);
}

Task<Receipt> CommitTracker::track(const Context& context, const Member& primary,
                                   const std::string& key, Task<Receipt> acks) {
  Feed& feed = feeds_[&primary];
  if (feed.recent.size() >= feed.next_eviction) evict(updated_feed(primary));
  RecentKey& recent = feed.recent[unit_of(key)];  // stays valid: keys in flight are not evicted
  ++recent.in_flight;
  // Queue the lookup before `acks` starts, so that the acknowledgements cover that position.
  Result<catalog::FeedPosition> end;
  TaskGroup lookup(world_.executor());
  lookup.spawn(find_feed_end(context, primary, end));
  Result<Receipt> receipt = co_await std::move(acks);
  co_await lookup.join();
  // If the lookup failed, the change counts as uncommitted until the next read commits it.
  if (end) recent.written = std::max(recent.written, *end);
  if (end && receipt) recent.committed = std::max(recent.committed, *end);
  GODWIT_ASSERT(recent.in_flight > 0);
  --recent.in_flight;
  finished_.notify_all();
  co_return receipt;
}

bool CommitTracker::is_committed(const Member& primary, const std::string& key,
                                 catalog::FeedPosition position) {
  const Feed& feed = updated_feed(primary);
  if (position <= feed.committed) return true;
  const auto recent = feed.recent.find(unit_of(key));
  if (recent != feed.recent.end()) return position <= recent->second.committed;
  Voters synced = voters(primary);
  std::erase_if(synced.targets, [](const replica::Peer* target) {
    return target->self().id != 0 && !target->has_synced();
  });
  return position <= applied_by(synced, primary);
}

catalog::FeedPosition CommitTracker::committed_position(const Member& primary,
                                                        const std::string& key) {
  const Feed& feed = updated_feed(primary);
  const auto recent = feed.recent.find(unit_of(key));
  return std::max(feed.shared, recent == feed.recent.end() ? 0 : recent->second.committed);
}

bool CommitTracker::is_committing(const Member& primary, const std::string& key) {
  const auto& recent = feeds_[&primary].recent;
  const auto found = recent.find(unit_of(key));
  return found != recent.end() && found->second.in_flight > 0;
}

CommitTracker::Feed& CommitTracker::updated_feed(const Member& primary) {
  Feed& feed = feeds_[&primary];
  const Voters all = voters(primary);
  const catalog::FeedPosition applied = applied_by(all, primary);
  feed.committed = std::max(feed.committed, applied);
  if (!all.targets.empty()) feed.shared = std::max(feed.shared, applied);
  return feed;
}

/// Returns the position up to which enough of `voters` have applied the primary's change feed.
catalog::FeedPosition CommitTracker::applied_by(const Voters& voters, const Member& primary) const {
  std::vector<catalog::FeedPosition> positions;

  for (const replica::Peer* const target : voters.targets) {
    positions.push_back(applied_position(replicas_, primary, *target));
  }
  const std::size_t needed = std::min(voters.needed, positions.size());
  if (needed == 0) return primary.replica->self().last;
  std::ranges::sort(positions, std::greater());
  return positions[needed - 1];
}

/// Forgets the keys that the feed positions cover, or all idle keys if too many are remembered.
void CommitTracker::evict(Feed& feed) {
  const bool is_full = feed.recent.size() >= kMaxRecentKeys;
  std::erase_if(feed.recent, [&](const auto& entry) {
    return entry.second.in_flight == 0 && (is_full || entry.second.written <= feed.committed);
  });
  feed.next_eviction = std::clamp(2 * feed.recent.size(), kMinRecentKeys, kMaxRecentKeys);
}

}  // namespace godwit::group
