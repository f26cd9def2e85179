#include "group/status_reporter.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/duration.h"
#include "group/catch_up.h"
#include "group/quorum.h"

namespace godwit::group {
namespace {

const std::string kNotVoting = "is in initial sync and does not vote yet";
const std::string kDuplicate =
    " sees two processes with this name (a cloned machine?) and rejects one: stop the clone, or "
    "give it an empty data_dir, an empty store and a new name";

/// Adds `progress` to the status of a store that has no complete copy.
void add_sync_progress(const std::optional<SyncProgress>& progress, TargetStatus& status) {
  if (!progress) return;
  status.sync = progress;
  status.caught_up = false;
  status.last_comparison.reset();  // a scan of an incomplete store proves nothing
  if (status.state == State::active) status.state = State::syncing;
}

/// Adds a store's membership, and explains what a joining or leaving store waits for.
void add_seat(const Seat& seat, TargetStatus& status) {
  status.standing = seat.standing;
  status.is_leaving = seat.is_leaving;
  if (seat.standing == Standing::in_sync && !seat.is_leaving) return;
  status.caught_up = false;
  if (!status.last_error.empty()) return;
  if (seat.is_leaving) {
    status.last_error = "leaving: stays until the other stores hold its writes";
  } else if (seat.standing == Standing::joining && status.is_remote && !status.sync) {
    status.last_error = "joining: waits until all nodes have been reloaded and have reached it";
  }
}

/// Adds the recovery point of a store.
void add_cut_state(const catalog::CutState& cut, TargetStatus& status) {
  status.last_cut = time_of_cut(cut);
  status.is_torn = cut.is_torn;
}

/// Counts the set-aside writes among the `names` of archive entries, whatever their kinds.
std::uint64_t count_set_aside(const auto& names) {
  std::set<std::pair<replica::Origin, std::string>> writes;
  for (const std::string_view name : names) {
    if (auto write = replica::parse_set_aside(name))
      writes.emplace(write->origin, std::move(write->key));
  }
  return writes.size();
}

}  // namespace

std::optional<WallTime> time_of_cut(const catalog::CutState& cut) {
  if (!cut.timeline || cut.timeline->end == 0 || cut.is_torn) return std::nullopt;
  return HybridTime{cut.timeline->end}.wall();
}

TargetStatus StatusReporter::status_of(const Member& member, WallTime now) const {
  replica::StoreTrust& trust = member.replica->trust();
  TargetStatus status{
      .name = member.name(),
      .region = member.replica->region(),
      .health = member.health.health(),
      .state = member.is_paused() && !member.is_held ? State::paused : State::active,
      .last_error = member.health.last_error(),
      .counts = member.counts,
      .counted_since = member.counted_since,
      .dead_letters = member.dead_letters.size() + member.replica->self().holes,
      .holes = member.replica->self().holes,
      .in_doubt = member.replica->status().unsettled,
      .caught_up = trust.incomplete().empty(),
      .last_comparison = trust.last_comparison(),
      .voided_cuts = member.voided_cuts,
      .round_trip = member.round_trip.value,
      .workers = member.limits.workers,
      .reads_suspended = member.reads_suspended};
  // A call that never returns reports no error, and the next health check may only read.
  if (status.last_error.empty() && member.progress->stall() >= options_.health_check_timeout) {
    status.last_error = "a call to the store has made no progress for at least " +
                        format_duration(options_.health_check_timeout);
  }
  if (status.last_error.empty()) status.last_error = trust.incomplete();
  if (status.dead_letters > 0) status.caught_up = false;
  if (status.last_comparison && !member.replica->readiness().knows_unmanaged) {
    status.last_comparison->extra = 0;
  }
  if (member.replica->is_target() && !member.is_paused()) {
    if (trust.refusal()) status.state = State::failed;
    if (trust.refusal()) status.why_failed = trust.refusal()->to_string();
  }
  add_sync_progress(sync_progress_of(replicas_, *member.replica), status);
  // An unchecked store is not caught up: it may have been emptied while godwit was not running.
  if (status.health == Health::unknown) status.caught_up = false;
  status.counts.put_back = member.replica->status().put_back;
  add_backlog(member, now, status);
  add_cut_state(member.replica->self().cut, status);
  const std::string missing = quorums_overlap(replicas_) ? trust.missing_for_vote() : "";
  if (!missing.empty()) {
    status.caught_up = false;
    status.last_error = fmt::format("{}: {}", kNotVoting, missing);
  }
  const auto membership = replicas_.check_membership();
  if (!membership) {
    status.health = Health::unhealthy;
    status.last_error = membership.error().to_string();
  }
  for (const replica::RemoteReplica* const remote : options_.remote) {
    if (remote->has_met_duplicate()) status.last_error = remote->name() + kDuplicate;
  }
  return status;
}

/// Adds the changes that `member` has not applied yet to `status`.
void StatusReporter::add_backlog(const Member& member, WallTime now, TargetStatus& status) const {
  for (const Follower* const follower : replicas_.followers_of(member)) {
    // Changes to be copied from an unreachable target count in that target's status, not here.
    const bool is_from_target =
        member.replica->is_target() && follower->peer().name() != replicas_.roles().primary;
    if (is_from_target && replicas_.is_unavailable(follower->peer())) continue;
    // A write is acknowledged a moment before it appears in the change feed.
    const std::uint64_t uncommitted = follower->peer().uncommitted_writes();
    status.caught_up = status.caught_up && uncommitted == 0 && follower->has_all();
    // Take the maximum, not the sum: the queues from different peers mostly hold the same keys.
    status.active = std::max(status.active, follower->queue().active());
    // The backlog from a paused peer does not count as this store's lag.
    if (follower->peer().self().is_paused) continue;
    status.tasks = std::max({status.tasks, follower->backlog(), uncommitted});
    const std::optional<Error>& error = follower->last_error();
    if (error && status.last_error.empty()) status.last_error = error->to_string();
    if (follower->queue().is_store_full()) status.is_full = true;
    status.lag = std::max(status.lag, follower->lag(now));
  }
  for (const Member* const other : replicas_.members()) {
    const Duration waited = other->replica->status().external.longest_wait(world_.mono_now());
    if (other != &member) status.lag = std::max(status.lag, waited);
  }
}

replica::SelfReport StatusReporter::report_of(const std::string& store) const {
  const auto found = replicas_.find(store);
  if (!found) return {};
  const WallTime now = world_.wall_now();
  const TargetStatus status = status_of(**found, now);
  // Report when the lag began. The lag itself keeps growing, so every report would be a change.
  const bool is_lagging = status.lag > Duration::zero();
  std::set<std::string> stores;
  for (const replica::Peer* const peer : replicas_.peers()) {
    if (!is_awaited(replicas_, *peer)) stores.insert(peer->name());
  }
  const Omissions& omissions = (*found)->replica->status().omissions;
  return {.health = status.health,
          .last_error = status.last_error,
          .caught_up = status.caught_up,
          .tasks = status.tasks,
          .lacks_since = is_lagging ? now - status.lag : WallTime(),
          .in_doubt = status.in_doubt,
          .dead_letters = status.dead_letters,
          .replicated = status.counts.replicated,
          .bytes = status.counts.bytes,
          .counted_since = status.counted_since,
          .is_scanned = is_scanned(replicas_, **found),
          .sync = status.sync,
          .last_comparison = status.last_comparison,
          .stores = std::move(stores),
          .scrub = (*found)->replica->scrubber().status(),
          .holes = status.holes,
          .voided_cuts = status.voided_cuts,
          .set_aside = count_set_aside((*found)->conflicts),
          .left_out = omissions.left_out.count,
          .unreadable = omissions.unreadable.count};
}

/// Returns the status of a remote replica, from its node's report and from how many local changes
/// the replica has applied. If the node is unreachable, only the latter is known.
TargetStatus StatusReporter::status_of(const replica::RemoteReplica& remote, WallTime now) const {
  const replica::SelfReport& report = remote.report();
  const bool is_reachable = remote.last_error().empty();
  const bool is_known = remote.self().id != 0;
  const auto& refusal = remote.refusal();
  TargetStatus status{.name = remote.name(),
                      .region = remote.region(),
                      .is_remote = true,
                      .is_known = is_known,
                      .health = is_reachable ? report.health : Health::unhealthy,
                      .state = remote.self().is_paused ? State::paused : State::active,
                      .last_error = is_reachable ? report.last_error : remote.last_error(),
                      .counted_since = report.counted_since,
                      .tasks = is_reachable ? report.tasks : 0,
                      .dead_letters = report.dead_letters,
                      .holes = report.holes,
                      .in_doubt = report.in_doubt,
                      .caught_up = is_known && report.caught_up,
                      .voided_cuts = report.voided_cuts,
                      .round_trip = is_reachable ? remote.round_trip() : Duration()};
  add_sync_progress(report.sync, status);
  add_cut_state(remote.self().cut, status);
  if (refusal) status.last_error = refusal->to_string();
  if (remote.has_duplicate()) status.last_error = "this node" + kDuplicate;
  if (is_known && quorums_overlap(replicas_) && !remote.self().may_vote) {
    status.caught_up = false;
    if (status.last_error.empty()) status.last_error = kNotVoting;
  }
  add_seat(replicas_.roster().of(remote.name()), status);
  status.last_comparison = report.last_comparison;
  status.counts.replicated = report.replicated;
  status.counts.bytes = report.bytes;
  if (report.lacks_since != WallTime()) status.lag = std::max(now - report.lacks_since, Duration());
  for (Member* const member : replicas_.members()) {
    const catalog::ReplicaState& self = member->replica->self();
    status.tasks = std::max(status.tasks, remote.self().clock.lacks_of(self.clock));
    const auto read_by = self.read_by.find(remote.self().id);
    if (read_by != self.read_by.end() && read_by->second >= self.last) continue;
    status.caught_up = false;
    const auto missing = self.missing.find(remote.self().id);
    const catalog::FeedPosition since = missing == self.missing.end() ? self.last : missing->second;
    if (since != 0) status.lag = std::max(status.lag, now - HybridTime{since}.wall());
  }
  return status;
}

GroupStatus StatusReporter::status() const {
  GroupStatus status{.name = options_.group,
                     .topology = options_.topology,
                     .at = world_.wall_now(),
                     .write_quorum = write_quorum_for(replicas_, options_.mode),
                     .read_quorum = options_.read_quorum};
  std::set<std::string_view> conflicts;
  for (const Member* const member : replicas_.members()) {
    status.targets.push_back(status_of(*member, status.at));
    add_seat(replicas_.roster().of(member->name()), status.targets.back());
    status.in_doubt += member->replica->status().unsettled;
    status.being_written += member->replica->status().external.being_written();
    if (const auto scrub = member->replica->scrubber().status()) status.scrubs.push_back(*scrub);
    status.removals_held += member->replica->self().held;
    status.left_out += member->replica->status().omissions.left_out.count;
    status.unreadable += member->replica->status().omissions.unreadable.count;
    conflicts.insert(member->conflicts.begin(), member->conflicts.end());
  }
  status.set_aside = count_set_aside(conflicts);
  conflicts.erase(conflicts.lower_bound(replica::kSetAsideNames), conflicts.end());
  if (!options_.merger) status.conflicts = conflicts.size();
  // Several nodes may hold the same write, so their counts cannot be added.
  for (const replica::RemoteReplica* const remote : options_.remote)
    status.set_aside = std::max(status.set_aside, remote->report().set_aside);
  status.writes_degraded = counts_.writes_degraded;
  status.background_errors = replicas_.failures().count();
  for (const auto& [activity, since, error] : replicas_.failures().persistent()) {
    const auto member = replicas_.find(activity.subject);
    if (member && (*member)->health.health() != Health::healthy) continue;
    status.background_failures.push_back({activity.subject, activity.work, since, error});
  }
  for (const replica::RemoteReplica* const remote : options_.remote) {
    status.targets.push_back(status_of(*remote, status.at));
    if (remote->report().scrub) status.scrubs.push_back(*remote->report().scrub);
    status.left_out += remote->report().left_out;
    status.unreadable += remote->report().unreadable;
  }
  const auto primary =
      std::ranges::find(status.targets, replicas_.roles().primary, &TargetStatus::name);
  if (primary != status.targets.end()) status.primary_holes = primary->holes;
  if (options_.topology != Topology::primary_replica && options_.read_quorum == 1) {
    for (TargetStatus& store : status.targets)
      store.reads_locally = store.health == Health::healthy && store.state == State::active;
  }
  return status;
}

ReplicationMetrics StatusReporter::metrics() const {
  ReplicationMetrics metrics{.writes_to_primary = counts_.writes_to_primary,
                             .writes_degraded = counts_.writes_degraded,
                             .conflicts_resolved = counts_.conflicts_resolved,
                             .write_time = counts_.write_time,
                             .read_time = counts_.read_time,
                             .moving_time = counts_.copy_time.total(world_.mono_now())};
  DurationHistogram replication_time;
  GroupStatus group = status();
  for (TargetStatus& store : group.targets) {
    if (store.is_remote) store.counts = {};  // reported by the store's own node
    TargetMetrics target{.name = store.name,
                         .lag = store.lag,
                         .replicated = store.counts.replicated,
                         .failed = store.counts.failed,
                         .attempts = store.counts.attempts,
                         .replication_time = store.counts.replication_time};
    const std::uint64_t finished = target.replicated + target.failed;
    target.has_data = finished > 0;
    if (target.has_data) {
      target.success_rate_percent =
          100.0 * static_cast<double>(target.replicated) / static_cast<double>(finished);
    }
    metrics.writes_replicated += target.replicated;
    metrics.writes_failed += target.failed;
    metrics.conflicts_detected += store.counts.conflicts;
    metrics.bytes_replicated += store.counts.bytes;
    replication_time += target.replication_time;
    metrics.targets.push_back(std::move(target));
  }
  metrics.average_replication_time = replication_time.mean();
  const bool is_automatic = options_.policy != ConflictPolicy::manual;
  if (is_automatic) metrics.conflicts_resolved = metrics.conflicts_detected;
  return metrics;
}

void StatusReporter::emit_changes() {
  const StatusLimits limits{.lag = alerts_.lag.value_or(options_.max_replication_lag),
                            .queue = alerts_.queue};
  watch_.check(status(), limits);
  for (const Member* const member : replicas_.members()) {
    watch_.check_held_removals(member->name(), member->replica->self().held);
  }
}

}  // namespace godwit::group
