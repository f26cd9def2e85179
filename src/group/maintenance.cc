#include "group/maintenance.h"

#include <algorithm>
#include <utility>

#include "group/body_relay.h"
#include "group/ping.h"
#include "group/recovery_probe.h"
#include "group/target_watch.h"
#include "replica/state/archive.h"

namespace godwit::group {
namespace {

/// Interval for collecting tombstones and checking writes of unknown outcome at a healthy store.
constexpr Duration kHealthyInterval = std::chrono::seconds(5);
/// Interval between health checks of a store that is not healthy.
constexpr Duration kUnhealthyInterval = std::chrono::seconds(2);
/// Minimum interval between the health checks that failed requests trigger.
constexpr Duration kMinCheckInterval = std::chrono::milliseconds(250);
/// Interval between attempts of a full scan that has failed.
constexpr Duration kScanRetryInterval = std::chrono::minutes(10);
/// The same for a scan that has failed in the catalog, whose alert should end with that fault.
constexpr Duration kCatalogRetryInterval = std::chrono::minutes(2);
/// Interval for checking the status and emitting events about changes.
constexpr Duration kStatusInterval = std::chrono::seconds(1);
/// Minimum interval between two listings of a store's archive of versions that lost a conflict.
constexpr Duration kConflictCountInterval = std::chrono::milliseconds(250);
/// Schedule for deleting expired conflicts and the stores' garbage. The first run comes early,
/// because a process that restarts daily would otherwise never run the deletion.
constexpr Duration kFirstCleanup = std::chrono::hours(1);
constexpr Duration kCleanupInterval = std::chrono::days(1);
/// Lower and upper limit of the interval between two deletions of expired older versions.
constexpr Duration kMinVersionExpiryInterval = std::chrono::seconds(1);
constexpr Duration kMaxVersionExpiryInterval = std::chrono::hours(1);

/// Returns how long a due health check may wait, because a service may bill it and nothing is
/// using the store.
Duration idle_check_delay(const Member& member, const GroupOptions& options, MonoTime now) {
  const bool is_healthy = member.health.health() == Health::healthy;
  if (!member.idle.saves_requests() || !is_healthy || !member.idle.is_watched_by_pings(now))
    return {};
  return (IdleTracker::kCheckSlowdown - 1) * options.health_check_interval;
}

Task<bool> is_merge_input(const Context& context, replica::Replica& store, std::string name) {
  GODWIT_CO_TRY(const auto key, co_await store.merge_inputs().key_of_input(context, name));
  co_return key.has_value();
}

}  // namespace

void Maintenance::start(StartupCheck& startup) {
  tasks_.spawn(verify_then_maintain(startup));
  tasks_.spawn(watch_status());
  tasks_.spawn(collect_garbage());
  if (options_.archive_retention != Duration::zero()) tasks_.spawn(expire_conflicts());
  // With a merger, the archive holds the inputs of merged values, which need no review.
  if (!options_.merger || options_.topology == Topology::primary_replica)
    tasks_.spawn(count_conflicts());
  if (options_.keep_versions != Duration::zero()) tasks_.spawn(expire_versions());
}

void Maintenance::add(Member& member) {
  if (maintained_.insert(&member).second) tasks_.spawn(maintain(member));
}

asio::awaitable<void> Maintenance::verify_then_maintain(StartupCheck& startup) {
  const std::vector<Member*> members = replicas_.members();
  maintained_.insert(members.begin(), members.end());
  co_await startup.verify_catalogs(context_);
  for (Member* const member : members) tasks_.spawn(maintain(*member));
}

asio::awaitable<void> Maintenance::maintain(Member& member) {
  MonoTime next_check = world_.mono_now();
  MonoTime next_scan = next_check + kScanInterval;
  const replica::StoreTrust& trust = member.replica->trust();
  TaskGroup scans(world_.executor());
  TaskGroup scrubs(world_.executor());
  CancelSource ended(context_.cancel());
  TaskGroup watch(world_.executor());
  watch.spawn(watch_target(context_.with_cancel(ended.token()), replicas_, member));
  TaskGroup fills(world_.executor());
  std::size_t reachable = 0;
  while (context_.check() && !member.is_removed) {
    const Duration delay = idle_check_delay(member, options_, world_.mono_now());
    const bool is_due = world_.mono_now() >= next_check + delay || trust.has_failed().cancelled();
    if (is_due) co_await check_health(member);
    co_await probe_if_idle(member);
    const bool is_healthy = member.health.health() == Health::healthy;
    const Duration check_interval = is_healthy ? options_.health_check_interval : Duration();
    if (is_due) next_check = world_.mono_now() + check_interval;
    failures_.record({"forget former peers", ""}, co_await replicas_.forget_former_peers());
    co_await check_late_writes(member);
    release_copied_bodies(replicas_, member);
    // Both can take hours, and must delay neither each other nor the next check for late writes.
    const bool needs_scan =
        world_.mono_now() >= next_scan || member.replica->readiness().needs_scan;
    if (is_healthy && needs_scan && scans.running() == 0) scans.spawn(scan(member, next_scan));
    if (scrubs.running() == 0) scrubs.spawn(scrub(member));
    if (is_healthy && fills.running() == 0) fills.spawn(fill_holes(member, reachable));

    // Wake up early if a request to a healthy store fails.
    const Duration pause = std::min(is_healthy ? kHealthyInterval : kUnhealthyInterval,
                                    options_.health_check_interval);
    const Duration min_pause = is_healthy ? std::min(pause, kMinCheckInterval) : pause;
    (void)co_await context_.sleep(min_pause);
    const CancelScope until_failure(context_, trust.has_failed());
    if (pause > min_pause) (void)co_await until_failure.context().sleep(pause - min_pause);
  }
  maintained_.erase(&member);
  member.replica->applier().kept_bodies().expire(MonoTime::max());
  member.replica->applier().recent_bodies().expire(MonoTime::max());
  failures_.forget(member.name());
  ended.cancel();
  co_await watch.join();
  co_await scans.join();
  co_await scrubs.join();
  co_await fills.join();
}

/// Retries the holes that are due, or all holes if more stores are `reachable` than at the last
/// call.
asio::awaitable<void> Maintenance::fill_holes(Member& member, std::size_t& reachable) {
  if (member.is_paused() || member.is_stopping || !member.replica->trust().is_open()) co_return;
  const auto works = [this](const replica::Peer* peer) { return !replicas_.is_unavailable(*peer); };
  const auto now = static_cast<std::size_t>(std::ranges::count_if(replicas_.peers(), works));
  const auto due =
      std::exchange(reachable, now) < now ? replica::Due::all : replica::Due::by_schedule;
  failures_.record({"retry the holes", member.name()},
                   co_await member.replica->filler().fill_all(context_, due));
}

/// Compares the store's listing with the catalog.
asio::awaitable<void> Maintenance::scan(Member& member, MonoTime& next_scan) {
  const Result<ScanReport> scanned = co_await member.replica->scan(context_);
  failures_.record({"scan the store", member.name()}, scanned);
  next_scan = world_.mono_now() + (scanned ? kScanInterval : kScanRetryInterval);
  if (!scanned && scanned.error().where().store.empty())
    next_scan = world_.mono_now() + kCatalogRetryInterval;
}

/// Reads and repairs the store's objects for as long as that is due. Ends at the first error.
asio::awaitable<void> Maintenance::scrub(Member& member) {
  replica::Scrubber& scrubber = member.replica->scrubber();
  while (context_.check() && !member.is_removed && !member.is_paused() &&
         member.health.health() == Health::healthy && scrubber.is_due()) {
    const Result<void> stepped = co_await scrubber.step(context_);
    failures_.record({"scrub the store", member.name()}, stepped);
    if (!stepped) break;
  }
}

asio::awaitable<void> Maintenance::check_late_writes(Member& member) {
  failures_.record({"check late writes and drop tombstones", member.name()},
                   co_await member.replica->run_maintenance(context_));
}

/// Keeps checking while a health check compares the whole store, which can take hours.
asio::awaitable<void> Maintenance::check_late_writes_until(Member& member, CancelToken verified) {
  const CancelScope until_verified(context_, verified);
  while (co_await until_verified.context().sleep(kHealthyInterval)) {
    if (member.replica->readiness().may_be_probed) co_await check_late_writes(member);
  }
}

asio::awaitable<void> Maintenance::check_health(Member& member) {
  const catalog::ReplicaId id = member.replica->self().id;
  const bool was_ours = member.replica->readiness().is_known && !member.replica->status().refusal;
  const Health before = member.health.health();
  const replica::Identity& identity = member.replica->trust().identity();
  const std::uint64_t marker = identity.number();
  const MonoTime begun = world_.mono_now();
  CancelSource verified;
  TaskGroup meanwhile(world_.executor());
  meanwhile.spawn(check_late_writes_until(member, verified.token()));
  co_await verify_and_probe(context_, member, options_.health_check_timeout);
  verified.cancel();
  co_await meanwhile.join();
  if (identity.number() > marker) member.idle.record_marker(begun);
  // Archived versions also expire, and a mirror tool may delete them, so count them again.
  if (!member.conflicts.empty() && !member.idle.saves_requests()) member.conflicts_as_of.reset();
  // An outage explains the failures of all work on the store, and `status` reports the outage.
  if (before != Health::healthy) failures_.forget(member.name());
  if (member.health.health() != before) reporter_.emit_changes();
  const std::optional<Error> refusal = member.replica->status().refusal;
  if (was_ours && refusal) {
    events_.emit(
        {.type = EventType::taken_over, .target = member.name(), .message = refusal->to_string()});
  }
  // A new replica ID means that this catalog was outdated. All catalogs share data_dir: renew all.
  if (id != member.replica->self().id)
    co_await renew_ids(replicas_, replica::Outdated::yes, &member);
}

/// Checks that a quiet store accepts writes, which the periodic health check may not show. Also has
/// its conflicts counted again.
asio::awaitable<void> Maintenance::probe_if_idle(Member& member) {
  member.idle.record_feed_end(world_.mono_now(), member.replica->self().last);
  const bool may_probe =
      member.health.health() == Health::healthy && member.replica->readiness().may_be_probed;
  if (!may_probe || !member.idle.is_write_probe_due(world_.mono_now())) co_return;
  if (!member.conflicts.empty()) member.conflicts_as_of.reset();
  const Duration timeout = options_.health_check_timeout;
  Result<void> written = co_await announce_idle(context_, member, timeout);
  // One sporadic error must not make the store unhealthy.
  if (!written) written = co_await announce_idle(context_, member, timeout);
  // The store may have become busy during the probe.
  if (member.idle.is_write_probe_due(world_.mono_now())) {
    member.idle.record_write_probe(world_.mono_now(), written);
  }
  failures_.report({"write to the idle store", member.name()}, written);
  // A full store still serves reads and deletes.
  if (written || written.error().code() == Code::no_space || !context_.check()) co_return;
  member.health.record_write(written);
  member.replica->report_failure();
}

asio::awaitable<void> Maintenance::watch_status() {
  MonoTime last = world_.mono_now();
  do {
    // If this process was frozen, another may have taken over the stores, so trigger health checks.
    const MonoTime now = world_.mono_now();
    if (now - std::exchange(last, now) > 3 * kStatusInterval) {
      for (Member* const member : replicas_.members()) member->replica->report_failure();
    }
    reporter_.emit_changes();
  } while (co_await context_.sleep(kStatusInterval));
}

asio::awaitable<void> Maintenance::expire_conflicts() {
  Duration pause = kFirstCleanup;
  while (co_await context_.sleep(pause)) {
    const WallTime oldest = world_.wall_now() - options_.archive_retention;
    const std::vector<Member*> members = replicas_.members();
    for (Member* const member : members) {
      replica::Replica& store = *member->replica;
      const replica::IsNeeded is_needed = [&](const std::string& name) {
        return is_merge_input(context_, store, name);
      };
      failures_.record({"expire archived conflicts", member->name()},
                       co_await replica::drop_archived_before(context_, store.store(), oldest,
                                                              options_.policy, is_needed));
    }
    pause = kCleanupInterval;
  }
}

asio::awaitable<void> Maintenance::collect_garbage() {
  for (Duration pause = kFirstCleanup; co_await context_.sleep(pause); pause = kCleanupInterval) {
    const std::vector<Member*> members = replicas_.members();
    for (Member* const member : members) {
      if (member->is_removed || member->health.health() != Health::healthy) continue;
      if (!member->replica->readiness().may_be_probed) continue;
      failures_.record({"delete unused side objects", member->name()},
                       co_await member->replica->store().collect_garbage(context_));
    }
  }
}

asio::awaitable<void> Maintenance::count_conflicts() {
  const bool is_manual = options_.policy == ConflictPolicy::manual;
  do {
    const std::vector<Member*> members = replicas_.members();
    for (Member* const member : members) {
      if (member->health.health() == Health::healthy)
        co_await refresh_conflicts(context_, *member, options_.health_check_timeout);
    }
  } while (co_await context_.sleep(is_manual ? kConflictCountInterval : kStatusInterval));
}

asio::awaitable<void> Maintenance::expire_versions() {
  Duration pause = kMinVersionExpiryInterval;
  while (co_await context_.sleep(pause)) {
    const std::vector<Member*> members = replicas_.members();
    for (Member* const member : members) {
      Result<void> expired;  // the primary's deletes are replicated to the targets
      if (!member->replica->is_target()) {
        expired = co_await member->replica->history().expire_versions(context_);
      }
      failures_.record({"expire older versions", member->name()}, expired);
    }
    pause = std::clamp(options_.keep_versions / 10, kMinVersionExpiryInterval,
                       kMaxVersionExpiryInterval);
  }
}

}  // namespace godwit::group
