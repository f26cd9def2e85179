#include "group/initial_sync.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

namespace godwit::group {
namespace {

/// A sync also advances without a local commit, when a peer reports progress. The interval between
/// checks for such progress doubles from the first to the second value.
constexpr Duration kMinSyncInterval = std::chrono::milliseconds(5);
constexpr Duration kMaxSyncInterval = std::chrono::milliseconds(250);
/// Interval between measurements while no replica lacks keys. A store may then still be refilled.
constexpr Duration kIdleSyncInterval = std::chrono::seconds(1);
/// How long a listing waits for the end of an initial sync.
constexpr Duration kListingSyncTimeout = std::chrono::seconds(2);

/// The replicas from which a replica in initial sync copies. See InitialSync.
struct SyncSources {
  std::vector<Follower*> followers;
  bool is_one_enough = false;  ///< each source has all keys; otherwise only their union has
  bool omits_peers = false;    ///< unavailable replicas, which may have more keys, are left out
};

const replica::RemoteReplica* as_remote(const ReplicaSet& replicas, const replica::Peer& peer) {
  const auto& remote = replicas.options().remote;
  const auto found = std::ranges::find(remote, &peer);
  return found == remote.end() ? nullptr : *found;
}

/// Returns true if the change feed of `peer` lists all objects that the peer is a source of.
bool has_whole_feed(const ReplicaSet& replicas, const replica::Peer& peer) {
  if (peer.self().has_synced) return true;
  if (peer.self().is_seed) return false;  // a seed has synced as soon as its scan is complete
  if (const auto* const remote = as_remote(replicas, peer)) return remote->report().is_scanned;
  const auto member = replicas.find(peer.name());
  return member && is_scanned(replicas, **member);
}

/// Returns true if `member` is, or is about to be recorded as, the seed of a new group.
bool acts_as_seed(const ReplicaSet& replicas, const Member& member) {
  const replica::Roles& roles = replicas.roles();
  const std::vector<replica::Peer*> all = replicas.peers();
  const auto has_synced = [](const replica::Peer* peer) { return peer->self().has_synced; };
  const auto is_seed = [](const replica::Peer* peer) { return peer->self().is_seed; };
  if (std::ranges::any_of(all, has_synced)) return false;
  if (member.replica->self().is_seed) return true;
  if (roles.primary != member.name() || roles.epoch != 1) return false;
  // A primary that has lost its data_dir looks new too, so a silent node may hold a complete copy.
  const auto has_reported = [](const replica::Peer* peer) { return peer->self().id != 0; };
  return std::ranges::none_of(all, is_seed) &&
         (replicas.is_new_group() || std::ranges::all_of(all, has_reported));
}

SyncSources sync_sources_of(const ReplicaSet& replicas, const Member& member) {
  if (acts_as_seed(replicas, member)) return {};
  std::vector<Follower*> all = replicas.followers_of(member);
  for (const auto flag : {&catalog::ReplicaState::has_synced, &catalog::ReplicaState::is_seed}) {
    std::vector<Follower*> complete;
    for (Follower* const follower : all) {
      if (!(follower->peer().self().*flag)) continue;
      if (follower->peer().name() == replicas.roles().primary) return {{follower}, true};
      complete.push_back(follower);
    }
    if (!complete.empty()) return {std::move(complete), true};
  }
  if (replicas.roles().has_primary) return {std::move(all)};
  // Without a primary, the regions of a new group must work while another region is unavailable.
  const std::size_t omitted = std::erase_if(all, [&](const Follower* follower) {
    // A node that rejects this node belongs to an existing group.
    const auto* const remote = as_remote(replicas, follower->peer());
    if (remote != nullptr && remote->refusal()) return false;
    return follower->peer().self().id == 0 || replicas.is_unavailable(follower->peer());
  });
  return {.followers = std::move(all), .omits_peers = omitted > 0};
}

/// Extrapolates the copy rate since `first`. Uses objects or bytes, whichever takes longer.
std::optional<Duration> estimate_time_left(const SyncProgress& first, const SyncProgress& now,
                                           Duration elapsed) {
  if (!now.is_total_known || now.objects <= first.objects) return std::nullopt;
  const auto ratio = [](std::uint64_t begun, std::uint64_t done, std::uint64_t total) {
    return done > begun ? static_cast<double>(total - done) / static_cast<double>(done - begun) : 0;
  };
  const double factor = std::max(ratio(first.objects, now.objects, now.total_objects),
                                 ratio(first.bytes, now.bytes, now.total_bytes));
  constexpr std::chrono::duration<double> kMaxEstimate = std::chrono::years(10);
  const std::chrono::duration<double> left = elapsed * factor;
  return std::chrono::ceil<std::chrono::seconds>(std::min(left, kMaxEstimate));
}

/// Copies `key` from `source`, unless the object is larger than `max_size`.
Task<Fetched> copy_if_present(const Context& context, const ReplicaSet& replicas, Follower& source,
                              const std::string& key, Bytes max_size) {
  replica::Peer& peer = source.peer();
  // A node that has never responded may have started since the last poll, so try that node anyway.
  if (!peer.last_error().empty() && peer.self().id != 0) {
    co_return fail(Code::unavailable, peer.last_error());
  }
  const Context query = context.with_timeout(replicas.options().health_check_timeout);
  // `state_of` checks the store, and imports an object that the peer's scan has not reached yet.
  if (!has_whole_feed(replicas, peer)) GODWIT_CO_CHECK(co_await peer.state_of(query, key));
  GODWIT_CO_TRY(const catalog::FeedEntry entry, co_await peer.read_key(query, key));
  if (entry.record.versions.empty()) co_return Fetched::nothing;
  if (source.member().is_paused() || peer.self().is_paused) {
    co_return fail(Code::unavailable, "replication is paused");
  }
  if (entry.stored.size > max_size) co_return Fetched::too_large;
  context.world().mark("a replica in initial sync fetches a key ahead of the feed");
  GODWIT_CO_CHECK(co_await source.replicate_now(context, entry));
  co_return Fetched::object;
}

}  // namespace

Task<void> InitialSync::update() {
  const std::vector<Member*> members = replicas_.members();
  for (Member* const member : members) {
    GODWIT_CO_CHECK(co_await advance(*member));
    measure(*member);
  }
  co_return Result<void>();
}

asio::awaitable<void> InitialSync::run(Context context) {
  const auto is_unsynced = [](const Member* member) { return !member->replica->self().has_synced; };
  if (!replicas_.roles().has_primary) {
    // A hung store times out twice: in the startup check, and in its first health check.
    const MonoTime end = world_.mono_now() + 2 * replicas_.options().health_check_timeout;
    for (Member* const member : replicas_.members()) member->first_checks_end = end;
  }
  Duration interval = kMinSyncInterval;
  while (context.check()) {
    // After a catalog error the replica stays `syncing`, and its health check reports the error.
    const Result<void> updated = co_await update();
    const auto unsynced = std::ranges::find_if(replicas_.members(), is_unsynced);
    if (!updated || unsynced == replicas_.members().end()) {
      std::ignore = co_await restarted_.wait(context, world_.mono_now() + kIdleSyncInterval);
      interval = kMinSyncInterval;
    } else {
      std::ignore = co_await (*unsynced)->replica->wait_for_commit(context, interval);
      interval = std::min(2 * interval, kMaxSyncInterval);
    }
  }
}

Task<void> InitialSync::restart(Member& member) {
  attempts_[&member] = {};
  member.lacks_keys = true;
  GODWIT_CO_CHECK(co_await member.replica->set_sync_stage(replica::SyncStage::copying));
  member.lacks_keys = true;  // `advance` may have seen the previous stage during the commit
  restarted_.notify_all();
  co_return Result<void>();
}

Task<void> InitialSync::advance(Member& member) {
  replica::Replica& replica = *member.replica;
  if (replica.self().has_synced) {
    member.lacks_keys = false;
    co_return Result<void>();
  }
  const bool is_seed = acts_as_seed(replicas_, member);
  const SyncSources sources = sync_sources_of(replicas_, member);
  std::size_t reached = 0;
  for (const Follower* const source : sources.followers) {
    if (has_reached_goal(*source)) ++reached;
  }
  const std::size_t required = sources.is_one_enough ? 1 : sources.followers.size();
  const bool is_complete = reached >= required && is_scanned(replicas_, member);
  if (is_complete && !sources.omits_peers) {
    GODWIT_CO_CHECK(co_await replica.set_sync_stage(replica::SyncStage::synced));
  } else if (is_seed && !replica.self().is_seed) {
    GODWIT_CO_CHECK(co_await replica.set_sync_stage(replica::SyncStage::seeding));
  }
  member.lacks_keys = !is_complete && !is_seed;
  co_return Result<void>();
}

/// Returns true if `source` has applied the peer's existing objects. The goal is fixed once the
/// peer has listed them all, because the end of the feed keeps moving under constant writes.
bool InitialSync::has_reached_goal(const Follower& source) {
  const catalog::ReplicaState& peer = source.peer().self();
  if (!has_whole_feed(replicas_, source.peer())) return false;
  auto& goals = attempts_[&source.member()].goals;
  Goal& goal = goals[&source];
  const auto is_reached = [](const auto& entry) {
    return entry.first->has_all_up_to(entry.second.end);
  };
  // A partial goal suffices only together with the goals for all other peers.
  if (goal.feed == peer.id && goal.is_partial && goals.size() + 1 >= replicas_.size() &&
      std::ranges::all_of(goals, is_reached))
    return true;
  if (goal.feed != peer.id || goal.is_partial == peer.has_synced)
    goal = {.feed = peer.id, .end = peer.last, .is_partial = !peer.has_synced};
  return source.has_all_up_to(goal.end);
}

/// Sets Member::sync_progress.
void InitialSync::measure(Member& member) {
  Attempt& attempt = attempts_[&member];
  const catalog::ReplicaState& self = member.replica->self();
  const std::uint64_t put_back = member.replica->status().put_back;
  SyncProgress now{.total_objects = self.objects, .total_bytes = self.bytes};
  if (member.lacks_keys) {
    now.objects = self.objects;
    now.bytes = self.bytes;
    for (const Follower* const source : sync_sources_of(replicas_, member).followers) {
      now.total_objects = std::max(now.total_objects, source->peer().self().objects);
      now.total_bytes = std::max(now.total_bytes, source->peer().self().bytes);
      now.is_total_known = now.is_total_known && has_whole_feed(replicas_, source->peer());
    }
  } else if (member.replica->readiness().is_refilling) {
    // The catalog lists every object, so count the restored ones, and assume their average size.
    now.objects = std::min(put_back - attempt.put_back, self.objects);
    now.bytes = self.objects == 0 ? 0 : self.bytes / self.objects * now.objects;
  } else {
    attempt.begun.reset();
    attempt.put_back = put_back;
    member.sync_progress = now;
    return;
  }
  // Move the baseline until the first object arrives, so that the wait does not lower the rate.
  if (!attempt.begun || now.objects <= attempt.first.objects) {
    attempt.begun = world_.mono_now();
    attempt.first = now;
  }
  now.time_left = estimate_time_left(attempt.first, now, world_.mono_now() - *attempt.begun);
  member.sync_progress = now;
}

bool is_scanned(const ReplicaSet& replicas, const Member& member) {
  // A store that was scanned before its node knew the primary has only counted its objects. If the
  // store is the primary, a second scan imports them.
  if (replicas.roles().has_primary && replicas.roles().primary.empty()) return false;
  return member.replica->readiness().is_scanned;
}

std::optional<SyncProgress> sync_progress_of(const ReplicaSet& replicas,
                                             const replica::Peer& store) {
  if (const auto* const remote = as_remote(replicas, store)) return remote->report().sync;
  const Member* const member = replicas.find(store.name()).value_or(nullptr);
  if (member == nullptr || !(member->lacks_keys || member->replica->readiness().is_refilling))
    return std::nullopt;
  // A survey has yet to show whether the store lacks anything.
  const bool is_surveyed = !member->lacks_keys && member->replica->readiness().surveys;
  return is_surveyed ? SyncProgress{.is_total_known = false} : member->sync_progress;
}

Task<Fetched> fetch_uncopied(const Context& context, const ReplicaSet& replicas,
                             const Member& member, const std::string& key, Bytes max_size) {
  if (member.replica->self().has_synced) co_return Fetched::nothing;
  GODWIT_CO_TRY(const catalog::Entry own, co_await member.replica->entry_of(context, key));
  if (own.position != 0) co_return Fetched::nothing;
  const SyncSources sources = sync_sources_of(replicas, member);
  std::size_t confirmations = 0;  // sources that have no such object
  std::optional<Error> failure;
  for (Follower* const source : sources.followers) {
    const auto copied = co_await copy_if_present(context, replicas, *source, key, max_size);
    if (copied && *copied != Fetched::nothing) co_return copied;
    if (copied) {
      ++confirmations;
      continue;
    }
    failure =
        Error(Code::unavailable,
              fmt::format("'{}' is in initial sync and cannot read '{}' from '{}': {}",
                          member.name(), key, source->peer().name(), copied.error().message()));
  }
  if (!failure || (sources.is_one_enough && confirmations > 0)) co_return Fetched::nothing;
  co_return fail(std::move(*failure).with(Retry::later).with(Outcome::not_applied));
}

Task<void> until_listable(const Context& context, const Member& member) {
  const MonoTime earliest = std::max(context.world().mono_now(), member.first_checks_end);
  const Context limited = context.with_deadline(earliest + kListingSyncTimeout);
  while (member.lacks_keys) {
    if (co_await member.replica->wait_for_commit(limited, kMinSyncInterval)) continue;
    co_return fail(Code::unavailable,
                   member.name() + " is in initial sync and cannot be listed yet");
  }
  co_return Result<void>();
}

}  // namespace godwit::group
