#include "primary/serving/status.h"

namespace godwit::log {
namespace {

/// Adds the facts about one store that belong to the whole group's status.
void add_report(const Peer& store, const StoreReport& report, GroupStatus& group) {
  if (store.is_remote()) return;  // Its own node reports them.
  group.in_doubt += report.doubts;
  if (report.refused_name) group.background_failures.push_back(*report.refused_name);
  if (report.scrub != ScrubStatus{store.name()}) group.scrubs.push_back(report.scrub);
}

TargetStatus status_of_target(const Peer& store, const StoreReport& report) {
  TargetStatus status{
      .name = store.name(),
      .region = store.options().replica.region,
      .is_remote = store.is_remote(),
      .is_known = false,
      .health = report.health,
      .standing = Standing::behind,
      .is_full = report.is_full,
      .counts = {.replicated = report.replicated,
                 .failed = report.failed,
                 .attempts = report.replicated + report.failed + report.failed_copies,
                 .bytes = report.bytes},
      .counted_since = report.counted_since,
      .dead_letters = report.holes,
      .holes = report.holes,
      .in_doubt = report.doubts,
      .lag = report.install_lag,
      .round_trip = store.latency(),
      .workers = store.options().workers,
      .reads_suspended = !store.serves_reads()};
  status.counts.put_back = report.put_back;
  if (store.state().is_filling) {
    status.state = State::syncing;
    status.standing = Standing::joining;
    status.sync = report.sync;
  }
  if (const HybridTime applied = store.state().applied_time;
      applied != HybridTime() && !status.sync)
    status.recovery_point = applied.wall();
  if (const format::Differences& last = report.last_comparison; last.has_found()) {
    status.last_comparison = {WallTime(Duration(last.found())),
                              last.is_repair() ? ComparedBy::repair : ComparedBy::verify,
                              last.compared(),
                              last.differ(),
                              last.extra(),
                              last.prefix(),
                              last.needs_content() ? VerifyLevel::content : VerifyLevel::listing};
  }
  status.is_leaving = store.is_leaving;
  status.reads_locally = report.reads_locally && store.is_available();
  if (store.is_paused()) status.state = State::paused;
  if (const Error* const fault = store.fault()) {
    status.last_error = fault->to_string();
    // The store belongs to another group or process, so no retry can help.
    if (fault->code() == Code::precondition_failed && !store.is_remote() && !store.is_paused()) {
      status.state = State::failed;
      status.why_failed = status.last_error;
    }
    // The store responds, and `is_full` has the better remedy.
    if (fault->code() == Code::no_space && status.is_full) status.health = Health::healthy;
  }
  return status;
}

void add_replication(const Replication& replication, GroupStatus& group) {
  if (replication.refusal) {
    group.refusal = {group.at - replication.refused_for, replication.missing_target,
                     replication.refusal->to_string()};
  }
  if (replication.write_pause > Duration())
    group.writes_paused_until = group.at + replication.write_pause;
  group.writes_degraded = replication.degraded_writes;
  group.copies_written = replication.copies_written;
  for (const Replication::Target& known : replication.targets) {
    const auto target = std::ranges::find(group.targets, known.name, &TargetStatus::name);
    if (target == group.targets.end()) continue;
    target->is_known = true;
    target->standing = known.standing;
    target->lag = std::max(known.lag, known.tasks > 0 ? target->lag : Duration());
    target->tasks = known.tasks;
    target->writes_at_risk = known.writes_at_risk;
    target->caught_up = known.has_all && !target->sync;
    // Such a target has every acknowledged write.
    if (replication.copies_written && known.standing == Standing::in_sync)
      target->recovery_point.reset();
  }
}

}  // namespace

GroupStatus status_of(World& world, ReplicaSet& stores) {
  const std::vector<Peer*> peers = stores.peers();
  const Peer& primary = *peers.front();
  GroupStatus status{.name = primary.options().replica.group,
                     .at = world.wall_now(),
                     .primary = primary.name(),
                     .primary_region = primary.options().replica.region};
  if (primary.fault() != nullptr) status.primary_error = primary.fault()->to_string();
  for (const Peer* const store : peers) {
    const StoreReport report = store->report();
    add_report(*store, report, status);
    if (store != &primary) {
      TargetStatus& target = status.targets.emplace_back(status_of_target(*store, report));
      if (const Result<Member*> member = stores.find(store->name()))
        target.counts.replication_time = (*member)->arrivals().times();
      continue;
    }
    status.primary_health = report.health;
    status.primary_holes = report.holes;
  }
  const std::optional<Replication> replication = stores.replication();
  if (replication) add_replication(*replication, status);
  if (const std::optional<Error>& obstacle = stores.obstacle()) {
    if (stores.has_primary() && !replication) {
      status.refusal = {status.at, "", obstacle->to_string(), /*awaits_failover=*/true};
    } else {
      status.failover_hold = {obstacle->message(), std::nullopt};
    }
  }
  stores.add_roles(status);
  for (const Peer* const store : peers) {
    const auto target = std::ranges::find(status.targets, store->name(), &TargetStatus::name);
    if (target != status.targets.end() && target->recovery_point)
      target->recovery_point = recovery_point_of(*store, status.incidents);
  }
  return status;
}

void add_target_metrics(const GroupStatus& status, ReplicaSet& stores, ReplicationMetrics& all) {
  all.writes_degraded = status.writes_degraded;
  for (const TargetStatus& target : status.targets) {
    TargetMetrics& own = all.targets.emplace_back(target.name, target.lag);
    const Result<Member*> member = stores.find(target.name);
    if (!member) continue;  // Its own node reports the counts.
    own.replicated = target.counts.replicated;
    own.failed = target.counts.failed;
    own.attempts = target.counts.attempts;
    own.replication_time = (*member)->arrivals().times();
    own.has_data = own.replicated + own.failed > 0;
    if (own.has_data)
      own.success_rate_percent =
          100.0 * double(own.replicated) / double(own.replicated + own.failed);
  }
  // The totals include a former target, so that they do not fall when the primary moves.
  DurationHistogram times;
  for (const Member* const member : stores.members()) {
    const StoreReport report = member->report();
    all.writes_replicated += report.replicated;
    all.writes_failed += report.failed;
    all.bytes_replicated += report.bytes;
    all.moving_time = std::max(all.moving_time, member->arrivals().moving_time());
    times += member->arrivals().times();
  }
  all.average_replication_time = times.mean();
}

}  // namespace godwit::log
