#include "group/group.h"

#include <algorithm>
#include <utility>

#include "replica/archive.h"

namespace godwit::group {
namespace {

/// Interval for collecting tombstones and resolving in-doubt writes.
constexpr Duration kTidy = std::chrono::seconds(5);
/// Interval between health checks of a store that is not healthy.
constexpr Duration kProbeWhenDown = std::chrono::seconds(2);
/// Interval for checking the status and emitting events about changes.
constexpr Duration kWatch = std::chrono::seconds(1);
/// Schedule for deleting expired conflict losers. The first run comes early, because a process that
/// restarts daily would otherwise never reach it.
constexpr Duration kFirstDrop = std::chrono::hours(1);
constexpr Duration kBetweenDrops = std::chrono::days(1);
/// Maximum interval between runs that delete expired versions.
constexpr Duration kBetweenExpiries = std::chrono::hours(1);
/// Maximum interval between full scans of a store, which detect external deletes.
constexpr Duration kScan = std::chrono::hours(24);

}  // namespace

Task<void> Group::set_paused(const std::string& store, bool is_paused) {
  GODWIT_CO_TRY(Member* const member, find(store));
  GODWIT_CO_CHECK(co_await member->replica->set_paused(is_paused));
  for (Member* const each : members_) each->replica->wake();
  for (replica::Peer* const peer : options_.remote) peer->wake();
  co_return Result<void>();
}

Task<ExternalChange> Group::import_change(const Context& context, const std::string& key,
                                          const ChangeHint& hint) {
  Result<ExternalChange> most = ExternalChange::none;
  const std::vector<Member*> members = members_;
  for (Member* const member : members) {
    if (member->replica->is_target()) continue;
    // Without a primary, the hint's ETag may refer to any store, so drop it. A failing store does
    // not stop the import at the other stores.
    const ChangeHint own{.may_be_removed = hint.may_be_removed,
                         .etag = roles_.has_primary ? hint.etag : std::nullopt};
    auto change = co_await member->replica->reconciler().import_change(context, key, own);
    if (most && (!change || *change != ExternalChange::none)) most = std::move(change);
  }
  co_return most;
}

asio::awaitable<ScanReport> Group::scan(const Context& context) {
  ScanReport report;
  const MonoTime begun = world_.mono_now();
  TaskGroup tasks(world_.executor());
  for (Member* const member : members_) {
    const bool is_out = member->is_paused() || member->health.health() == Health::unhealthy;
    if (is_out && member->replica->is_target()) {
      report.skipped.push_back(member->name());
    } else {
      tasks.spawn(scan(context, *member, report));
    }
  }
  co_await tasks.join();
  report.duration = world_.mono_now() - begun;
  co_return report;
}

asio::awaitable<void> Group::scan(const Context& context, Member& member, ScanReport& report) {
  const auto scanned = co_await member.replica->scanner().scan(context);
  if (scanned) {
    report.total = std::max(report.total, scanned->total);
    report.written += scanned->written;
    report.removed += scanned->removed;
    report.kept += scanned->kept;
    report.held += scanned->held;
    report.failed += scanned->failed;
  } else {
    report.skipped.push_back(member.name());
    // Errors at a target are not reported, because a target has nothing to import.
    if (!report.error && !member.replica->is_target()) report.error = scanned.error();
  }
}

asio::awaitable<void> Group::maintenance_loop(Context context, Member& member) {
  MonoTime next_probe = world_.mono_now();
  MonoTime next_scan = next_probe + kScan;
  replica::Replica& replica = *member.replica;
  const replica::StoreTrust& verifier = replica.verifier();
  while (context.check()) {
    if (member.is_removed) {
      (void)co_await context.sleep(kWatch / 4);
      continue;
    }
    const bool is_due = world_.mono_now() >= next_probe || verifier.has_failed().cancelled();
    if (is_due) co_await check_store(context, member);
    const bool is_well = member.health.health() == Health::healthy;
    const Duration rest = is_well ? options_.health_check_interval : Duration();
    if (is_due) next_probe = world_.mono_now() + rest;
    (void)co_await forget_others();
    (void)co_await replica.run_maintenance(context);
    if (world_.mono_now() >= next_scan || (is_well && replica.importer().needs_scan())) {
      (void)co_await replica.scanner().scan(context);
      next_scan = world_.mono_now() + kScan;
    }
    // Wake up early if a request to a healthy store fails.
    const Duration pause =
        std::min(is_well ? kTidy : kProbeWhenDown, options_.health_check_interval);
    const Duration least = is_well ? std::min(pause, kWatch / 4) : pause;
    (void)co_await context.sleep(least);
    const CancelScope until_failure(context, verifier.has_failed());
    if (pause > least) (void)co_await until_failure.context().sleep(pause - least);
  }
}

asio::awaitable<void> Group::check_store(const Context& context, Member& member) {
  replica::StoreTrust& verifier = member.replica->verifier();
  const catalog::ReplicaId id = member.replica->self().id;
  const bool was_ours = verifier.is_known() && !verifier.refusal();
  const Result<void> met = co_await verifier.verify(context);
  const Health before = member.health.health();
  member.health.note(met);
  if (member.health.health() != before) report_changes();
  if (was_ours && verifier.refusal()) {
    events_.emit({.type = EventType::taken_over,
                  .target = member.name(),
                  .message = verifier.refusal()->to_string()});
  }
  // A store that was unreachable at startup has revealed that the catalogs are outdated.
  if (id != member.replica->self().id) co_await renew_all(&member, replica::Outdated::yes);
}

asio::awaitable<void> Group::watch(Context context) {
  MonoTime last = world_.mono_now();
  for (Result<void> slept; slept; slept = co_await context.sleep(kWatch)) {
    // If this process was frozen, another may have replaced it. Check the markers.
    const bool was_frozen = world_.mono_now() - std::exchange(last, world_.mono_now()) > 3 * kWatch;
    for (Member* const member : members_) {
      if (was_frozen) member->replica->note_failure();
    }
    report_changes();
  }
}

void Group::report_changes() {
  const StatusLimits limits{.lag = options_.alerts.lag.value_or(options_.max_replication_lag),
                            .queue = options_.alerts.queue};
  watch_.look(status(), limits);
  for (const Member* const member : members_) {
    watch_.check_held_removals(member->name(), member->replica->self().held);
  }
}

asio::awaitable<void> Group::drop_old_conflicts(Context context) {
  if (options_.archive_retention == Duration::zero()) co_return;
  Duration pause = kFirstDrop;
  while (co_await context.sleep(pause)) {
    const WallTime oldest = world_.wall_now() - options_.archive_retention;
    // A store that fails is retried in the next run.
    const std::vector<Member*> members = members_;
    for (Member* const member : members) {
      (void)co_await replica::drop_archived_before(context, member->replica->store(), oldest,
                                                   options_.policy);
    }
    pause = kBetweenDrops;
  }
}

asio::awaitable<void> Group::watch_conflicts(Context context) {
  if (options_.policy != ConflictPolicy::manual) co_return;
  for (Result<void> slept; slept; slept = co_await context.sleep(kWatch / 4)) {
    const std::vector<Member*> members = members_;
    for (Member* const member : members) {
      if (member->health.health() == Health::healthy) co_await count_conflicts(context, *member);
    }
  }
}

asio::awaitable<void> Group::expire_versions(Context context) {
  if (options_.keep_versions == Duration::zero()) co_return;
  const Duration pause = std::clamp(options_.keep_versions / 10, kWatch, kBetweenExpiries);
  for (Result<void> slept = co_await context.sleep(kWatch); slept;) {
    const std::vector<Member*> members = members_;
    for (Member* const member : members) {
      // A store that fails is retried in the next run.
      if (!member->replica->is_target())
        (void)co_await member->replica->version_keeper().expire_versions(context);
    }
    slept = co_await context.sleep(pause);
  }
}

}  // namespace godwit::group
