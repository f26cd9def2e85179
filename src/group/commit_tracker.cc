#include "group/commit_tracker.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace godwit::group {
namespace {

/// Limits for the number of remembered keys. Reading a forgotten key costs at most one round trip.
constexpr std::size_t kMinRecentKeys = 1024;
constexpr std::size_t kMaxRecentKeys = 100'000;

asio::awaitable<void> find_row(const Context& context, const Member& primary,
                               const std::string& key, Result<catalog::Entry>& row) {
  row = co_await primary.replica->entry_of(context, key);
}

}  // namespace

Voters voters_of(const ReplicaSet& replicas, const Member& primary, Mode mode) {
  Voters voters;
  if (mode == Mode::async) return voters;
  for (const replica::Peer* const peer : replicas.peers()) {
    if (replicas.standing_of(peer->name()) != Standing::member) continue;
    const bool is_omitted = mode == Mode::sync
                                ? peer->self().is_paused || replicas.is_fenced(peer->name())
                                : replicas.role_of(peer->name()).is_read_replica;
    if (peer != primary.replica.get() && !is_omitted) voters.targets.push_back(peer);
  }
  voters.needed = mode == Mode::sync ? voters.targets.size() : replicas.options().min_sync_replicas;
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
  const GroupOptions& options = replicas_.options();
  return replicas_.roles().has_primary && options.mode != Mode::async &&
         options.on_insufficient_acks == OnInsufficientAcks::fail;
}

Task<Receipt> CommitTracker::track(const Context& context, const Member& primary,
                                   const std::string& key, Task<Receipt> acks) {
  if (!is_enabled()) co_return co_await std::move(acks);
  Feed& feed = feeds_[&primary];
  if (feed.recent.size() >= feed.next_eviction) evict(updated_feed(primary));
  RecentKey& recent = feed.recent[key];  // stays valid: keys in flight are not evicted
  ++recent.in_flight;
  // Queue the lookup before `acks` starts, so that the acknowledgements cover the row that it
  // finds.
  Result<catalog::Entry> row;
  TaskGroup lookup(world_.executor());
  lookup.spawn(find_row(context, primary, key, row));
  Result<Receipt> receipt = co_await std::move(acks);
  co_await lookup.join();
  // If the lookup failed, the change counts as uncommitted until the next read commits it.
  if (row) recent.written = std::max(recent.written, row->position);
  if (row && receipt) recent.committed = std::max(recent.committed, row->position);
  --recent.in_flight;
  finished_.notify_all();
  co_return receipt;
}

bool CommitTracker::is_committed(const Member& primary, const std::string& key,
                                 catalog::FeedPosition position) {
  const Feed& feed = updated_feed(primary);
  if (position <= feed.committed) return true;
  const auto recent = feed.recent.find(key);
  if (recent != feed.recent.end()) return position <= recent->second.committed;
  Voters synced = voters_of(replicas_, primary, replicas_.options().mode);
  std::erase_if(synced.targets, [](const replica::Peer* target) {
    return target->self().id != 0 && !target->self().has_synced;
  });
  return position <= applied_by(synced, primary);
}

bool CommitTracker::is_committing(const Member& primary, const std::string& key) {
  const auto& recent = feeds_[&primary].recent;
  const auto found = recent.find(key);
  return found != recent.end() && found->second.in_flight > 0;
}

CommitTracker::Feed& CommitTracker::updated_feed(const Member& primary) {
  Feed& feed = feeds_[&primary];
  const Voters voters = voters_of(replicas_, primary, replicas_.options().mode);
  feed.committed = std::max(feed.committed, applied_by(voters, primary));
  return feed;
}

/// Returns the position up to which enough of `voters` have applied the primary's change feed. A
/// former primary is never needed, so that a group of two stores stays readable after a failover.
catalog::FeedPosition CommitTracker::applied_by(const Voters& voters, const Member& primary) const {
  std::vector<catalog::FeedPosition> positions;
  std::size_t unfenced = 0;
  for (const replica::Peer* const target : voters.targets) {
    positions.push_back(applied_position(replicas_, primary, *target));
    if (!replicas_.is_fenced(target->name())) ++unfenced;
  }
  const std::size_t needed = std::min(voters.needed, unfenced);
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
