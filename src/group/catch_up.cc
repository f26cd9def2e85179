#include "group/catch_up.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "group/replica_set.h"
#include "replica/format/upload_state.h"

namespace godwit::group {
namespace {

using catalog::SyncStage;

/// Initial backoff (doubling) while a read repair waits for the source's catalog to list a version.
constexpr Duration kFirstRepairDelay = std::chrono::milliseconds(1);
/// A sync also advances without a local commit, when a peer reports progress. The interval between
/// checks for such progress doubles from the first to the second value.
constexpr Duration kMinSyncInterval = std::chrono::milliseconds(5);
constexpr Duration kMaxSyncInterval = std::chrono::milliseconds(250);
/// Interval between measurements while no replica lacks keys. A store may then still be refilled.
constexpr Duration kIdleSyncInterval = std::chrono::seconds(1);
/// How long a listing waits for the end of an initial sync.
constexpr Duration kListingSyncTimeout = std::chrono::seconds(2);

/// The replicas from which a replica in initial sync copies. See CatchUp.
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
  // A seed has synced as soon as its scan is complete.
  if (peer.self().stage != SyncStage::copying) return peer.has_synced();
  if (const auto* const remote = as_remote(replicas, peer)) return remote->report().is_scanned;
  const auto member = replicas.find(peer.name());
  return member && is_scanned(replicas, **member);
}

/// Returns true if `member` is, or is about to be recorded as, the seed of a new group.
bool acts_as_seed(const ReplicaSet& replicas, const Member& member) {
  const replica::Roles& roles = replicas.roles();
  const std::vector<replica::Peer*> all = replicas.peers();
  const auto has_peer_in = [&all](SyncStage stage) {
    return std::ranges::any_of(all,
                               [stage](const auto* peer) { return peer->self().stage == stage; });
  };
  if (has_peer_in(SyncStage::synced)) return false;
  if (member.replica->self().stage == SyncStage::seeding) return true;
  // A complete store that has only lost its catalog must not wait for unreachable stores.
  const bool is_recalled = member.claimed_epoch == roles.epoch && member.is_marked_complete();
  if (roles.primary != member.name() || (roles.epoch != 1 && !is_recalled)) return false;
  // A primary that has lost its data_dir looks new too, so a silent node may hold a complete copy.
  const auto has_reported = [](const replica::Peer* peer) { return peer->self().id != 0; };
  return !has_peer_in(SyncStage::seeding) &&
         (replicas.is_new_group() || std::ranges::all_of(all, has_reported));
}

SyncSources sync_sources_of(const ReplicaSet& replicas, const Member& member) {
  if (acts_as_seed(replicas, member)) return {};
  std::vector<Follower*> all = replicas.followers_of(member);
  for (const SyncStage stage : {SyncStage::synced, SyncStage::seeding}) {
    std::vector<Follower*> complete;
    for (Follower* const follower : all) {
      if (follower->peer().self().stage != stage) continue;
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

/// Returns true if `source` has a change of `key`, possibly still pending, that `target` lacks.
Task<bool> is_ahead(const Context& context, const Member& source, const Member& target,
                    const std::string& key) {
  using replica::Pending;
  GODWIT_CO_TRY(const auto current,
                co_await target.replica->record_of(context, key, Pending::left_out));
  GODWIT_CO_TRY(const auto offer,
                co_await source.replica->record_of(context, key, Pending::included));
  co_return is_news(offer, current);
}

}  // namespace

Task<void> CatchUp::advance() {
  replica::Replica& replica = *member_.replica;
  if (replica.has_synced()) {
    member_.lacks_keys = false;
    co_return Result<void>();
  }
  if (member_.is_held) {
    member_.lacks_keys = !member_.is_marked_complete();
    co_return Result<void>();
  }
  const bool is_seed = acts_as_seed(replicas_, member_);
  const SyncSources sources = sync_sources_of(replicas_, member_);
  std::size_t reached = 0;
  for (const Follower* const source : sources.followers) {
    if (has_reached_goal(*source)) ++reached;
  }
  const std::size_t required = sources.is_one_enough ? 1 : sources.followers.size();
  const bool is_complete = reached >= required && is_scanned(replicas_, member_);
  if (is_complete && !sources.omits_peers) {
    GODWIT_CO_CHECK(co_await replica.set_sync_stage(SyncStage::synced));
    // From now on, a target that may lack writes follows cuts.
    for (Follower* const follower : replicas_.followers_of(member_)) follower->wake();
  } else if (is_seed && replica.self().stage != SyncStage::seeding) {
    GODWIT_CO_CHECK(co_await replica.set_sync_stage(SyncStage::seeding));
  }
  member_.lacks_keys = !is_complete && !is_seed;
  co_return Result<void>();
}

/// Returns true if `source` has applied the peer's existing objects. The goal is fixed once the
/// peer has listed them all.
bool CatchUp::has_reached_goal(const Follower& source) {
  const catalog::ReplicaState& peer = source.peer().self();
  if (!has_whole_feed(replicas_, source.peer())) return false;
  replica::FeedGoal& goal = goals_[&source];
  const auto is_reached = [](const auto& entry) {
    return entry.first->has_all_up_to(entry.second.end);
  };
  // A partial goal suffices only together with the goals for all other peers.
  if (goal.feed == peer.id && goal.is_partial && goals_.size() + 1 >= replicas_.size() &&
      std::ranges::all_of(goals_, is_reached))
    return true;
  if (goal.feed != peer.id || goal.is_partial == source.peer().has_synced())
    goal = replica::FeedGoal::of(peer);
  return source.has_all_up_to(goal.end);
}

Task<void> CatchUp::restart() {
  goals_.clear();
  baseline_ = {};
  member_.lacks_keys = true;
  GODWIT_CO_CHECK(co_await member_.replica->set_sync_stage(SyncStage::copying));
  member_.lacks_keys = true;  // `advance` may have seen the previous stage during the commit
  co_return Result<void>();
}

void CatchUp::measure() {
  const catalog::ReplicaState& self = member_.replica->self();
  const std::uint64_t put_back = member_.replica->status().put_back;
  SyncProgress& now = member_.sync_progress;
  now = {.total_objects = self.objects, .total_bytes = self.bytes};
  if (member_.lacks_keys) {
    now.objects = self.objects;
    now.bytes = self.bytes;
    for (const Follower* const source : sync_sources_of(replicas_, member_).followers) {
      now.total_objects = std::max(now.total_objects, source->peer().self().objects);
      now.total_bytes = std::max(now.total_bytes, source->peer().self().bytes);
      now.is_total_known = now.is_total_known && has_whole_feed(replicas_, source->peer());
    }
  } else if (member_.replica->readiness().is_refilling) {
    // The catalog lists every object, so count the restored ones, and assume their average size.
    now.objects = std::min(put_back - baseline_.put_back, self.objects);
    now.bytes = self.objects == 0 ? 0 : self.bytes / self.objects * now.objects;
  } else {
    baseline_ = {.put_back = put_back};
    return;
  }
  // Move the baseline until the first object arrives, so that the wait does not lower the rate.
  if (!baseline_.time || now.objects <= baseline_.progress.objects) {
    baseline_.time = world_.mono_now();
    baseline_.progress = now;
  }
  now.time_left = estimate_time_left(baseline_.progress, now, world_.mono_now() - *baseline_.time);
}

Task<Fetched> CatchUp::ensure_key(const Context& context, const std::string& key, Bytes max_size) {
  if (member_.replica->has_synced()) co_return Fetched::nothing;
  GODWIT_CO_TRY(const catalog::Entry own, co_await member_.replica->entry_of(context, key));
  if (own.position != 0) co_return Fetched::nothing;
  const SyncSources sources = sync_sources_of(replicas_, member_);
  std::size_t confirmations = 0;  // sources that have no such object
  std::optional<Error> failure;
  for (Follower* const source : sources.followers) {
    const auto copied = co_await copy_if_present(context, replicas_, *source, key, max_size);
    if (copied && *copied != Fetched::nothing) co_return copied;
    if (copied) {
      ++confirmations;
      continue;
    }
    failure =
        Error(Code::unavailable,
              fmt::format("'{}' is in initial sync and cannot read '{}' from '{}': {}",
                          member_.name(), key, source->peer().name(), copied.error().message()))
            .caused_by(copied.error());
  }
  if (!failure || (sources.is_one_enough && confirmations > 0)) co_return Fetched::nothing;
  co_return fail(std::move(*failure).with(Retry::later).with(Outcome::not_applied));
}

Task<void> CatchUp::ensure_range(const Context& context) {
  const MonoTime earliest = std::max(context.world().mono_now(), member_.first_checks_end);
  const Context limited = context.with_deadline(earliest + kListingSyncTimeout);
  while (member_.lacks_keys) {
    if (co_await member_.replica->wait_for_commit(limited, kMinSyncInterval)) continue;
    co_return fail(Code::unavailable,
                   member_.name() + " is in initial sync and cannot be listed yet");
  }
  co_return Result<void>();
}

Task<void> CatchUp::ensure_write(const Context& context, const replica::ClientWrite& write) {
  const bool has_primary = replicas_.roles().has_primary;
  const WriteParams& options = write.options;
  if (member_.lacks_keys) {
    GODWIT_CO_TRY(const bool is_versioned,
                  co_await member_.replica->is_versioned(context, write.key));
    if (is_versioned) GODWIT_CO_CHECK(co_await ensure_key(context, write.key));
    if (needs_history(write.operation)) GODWIT_CO_CHECK(co_await ensure_range(context));
  }
  // A condition, or a delete at a primary, must not take an uncopied object for an absent one.
  if (member_.lacks_keys && (options.expected || (write.body() == nullptr && has_primary)))
    GODWIT_CO_CHECK(co_await ensure_key(context, write.key));
  // A primary has every committed write (primary/role/takeover.h), and must not need its
  // predecessor.
  if (options.expected && !has_primary) co_return co_await copy_local_changes(context, write.key);
  co_return Result<void>();
}

/// Copies the other local stores' changes of `key` to the member, before a conditional write.
/// Waits for their writes of unknown outcome to be resolved. REQUIRES: the key is locked
/// exclusively.
Task<void> CatchUp::copy_local_changes(const Context& context, const std::string& key) {
  std::vector<Member*> others = replicas_.members();
  std::erase(others, &member_);
  // Query stores with a pending write last: they may only be copying another store's version.
  std::ranges::stable_partition(others, [&key](const Member* member) {
    return !member->replica->status().pending.contains(key);
  });
  for (const Member* const from : others) {
    GODWIT_CO_TRY(const bool has_change, co_await is_ahead(context, *from, member_, key));
    if (!has_change) continue;
    context.world().mark("a store learns what others know before it checks a condition");
    if (from->is_paused() || member_.is_paused()) {
      const std::string& paused = (from->is_paused() ? *from : member_).name();
      co_return fail(Error(Code::unavailable, paused + " is paused, and the stores differ")
                         .with_hint("resume the store before a conditional write"));
    }
    GODWIT_CO_TRY(const auto entry, co_await from->replica->read_resolved_key(context, key));
    GODWIT_CO_CHECK(
        co_await replicas_.follower(member_, *from->replica).replicate_now(context, entry));
  }
  co_return Result<void>();
}

Task<void> CatchUp::ensure_upload(const Context& context, const transfer::Uploaded& upload) {
  std::vector<std::string> keys{replica::upload_record_key(upload.id)};
  for (const auto& part : upload.parts) keys.push_back(replica::part_key(upload.id, part));
  for (const std::string& key : keys) {
    // The catalog may have failed to record a write that it has acknowledged.
    if (member_.replica->status().pending.contains(key))
      GODWIT_CO_CHECK(co_await member_.replica->read_resolved_key(context, key));
    GODWIT_CO_TRY(const catalog::Entry own, co_await member_.replica->entry_of(context, key));
    const bool is_readable =
        own.stored.gap == catalog::Gap::none || catalog::kind_of(key).has_value_in_catalog;
    if (!own.record.versions.empty() && is_readable) continue;
    Result<void> result = no_such_object();
    for (replica::Peer* const peer : replicas_.peers()) {
      if (result || peer == member_.replica.get()) continue;
      if (replicas_.is_unavailable(*peer)) {
        // An `async` failover loses the parts, and the client need not wait for their return.
        const bool is_former = replicas_.roster().of(peer->name()).is_former;
        if (is_former && member_.replica->applier().skips_uploads()) continue;
        result = fail(Code::unavailable, peer->name() + " may hold a part but is unavailable");
        continue;
      }
      auto fetched = co_await member_.replica->applier().fetch_if_absent(context, *peer, key);
      if (!replica::is_not_found(fetched)) result = std::move(fetched);
    }
    GODWIT_CO_CHECK(result);
  }
  co_return Result<void>();
}

Task<void> CatchUp::ensure_version(const Context& context, const std::string& key,
                                   catalog::Dot version,
                                   const std::vector<replica::Peer*>& sources) {
  for (Duration pause = kFirstRepairDelay;; pause *= 2) {
    const std::vector<Follower*> followers = replicas_.followers_of(member_);
    for (Follower* const follower : followers) {
      if (std::ranges::find(sources, &follower->peer()) == sources.end()) continue;
      GODWIT_CO_CHECK(co_await follower->replicate_key(context, key));
    }
    // A source's store may hold the version before the source's catalog has recorded it.
    GODWIT_CO_TRY(const auto record,
                  co_await member_.replica->record_of(context, key, replica::Pending::left_out));
    if (record.context.covers(version)) co_return Result<void>();
    GODWIT_CO_CHECK(co_await context.sleep(pause));
  }
}

Task<void> advance_syncs(const ReplicaSet& replicas) {
  // NOLINTNEXTLINE(performance-unnecessary-copy-*): the members can change during a wait.
  const std::vector<Member*> members = replicas.members();
  for (Member* const member : members) {
    GODWIT_CO_CHECK(co_await member->catch_up->advance());
    member->catch_up->measure();
  }
  co_return Result<void>();
}

asio::awaitable<void> run_syncs(Context context, const ReplicaSet& replicas,
                                ConditionVariable& restarted) {
  const auto is_unsynced = [](const Member* member) { return !member->replica->has_synced(); };
  if (!replicas.roles().has_primary) {
    // A hung store times out twice: in the startup check, and in its first health check.
    const MonoTime end = context.world().mono_now() + 2 * replicas.options().health_check_timeout;
    for (Member* const member : replicas.members()) member->first_checks_end = end;
  }
  Duration interval = kMinSyncInterval;
  while (context.check()) {
    // After a catalog error the replica stays `syncing`, and its health check reports the error.
    const Result<void> updated = co_await advance_syncs(replicas);
    const auto unsynced = std::ranges::find_if(replicas.members(), is_unsynced);
    if (!updated || unsynced == replicas.members().end()) {
      std::ignore =
          co_await restarted.wait(context, context.world().mono_now() + kIdleSyncInterval);
      interval = kMinSyncInterval;
    } else {
      std::ignore = co_await (*unsynced)->replica->wait_for_commit(context, interval);
      interval = std::min(2 * interval, kMaxSyncInterval);
    }
  }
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

}  // namespace godwit::group
