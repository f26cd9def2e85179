#include "group/group.h"

#include <algorithm>
#include <set>
#include <utility>

#include "group/probe.h"

namespace godwit::group {
namespace {

const std::string kBeingFilled = "is in initial sync and does not vote yet";
const std::string kDuplicate =
    " sees two processes with this name (a cloned machine?) and rejects one: stop the clone, or "
    "give it an empty data_dir, an empty store and a new name";

}  // namespace

bool Group::is_away(const replica::Peer& peer) const {
  if (peer.self().is_paused || !peer.trouble().empty()) return true;
  const auto remote = std::ranges::find(options_.remote, &peer);
  Health health = Health::unhealthy;  // the default applies to a store that was just removed
  if (remote != options_.remote.end()) health = (*remote)->report().health;
  if (const auto member = find(peer.name())) health = (*member)->health.health();
  return health == Health::degraded || health == Health::unhealthy;
}

TargetStatus Group::status_of(const Member& member, WallTime now) const {
  replica::StoreTrust& verifier = member.replica->verifier();
  TargetStatus status{.name = member.name(),
                      .region = member.replica->region(),
                      .health = member.health.health(),
                      .state = member.is_paused() ? State::paused : State::active,
                      .last_error = member.health.last_error(),
                      .counts = member.counts,
                      .counted_since = member.counted_since,
                      .dead_letters = member.replica->self().refused + member.dead_letters.size(),
                      .in_doubt = member.replica->status().in_doubt,
                      .caught_up = verifier.incomplete().empty(),
                      .last_comparison = verifier.last_comparison(),
                      .round_trip = member.round_trip.value,
                      .workers = member.limits.workers};
  if (status.last_error.empty()) status.last_error = verifier.incomplete();
  if (status.dead_letters > 0) status.caught_up = false;
  if (status.last_comparison && !member.replica->importer().knows_unmanaged())
    status.last_comparison->extra = 0;
  if (member.replica->is_target() && !member.is_paused()) {
    if (!verifier.incomplete().empty()) status.state = State::syncing;
    if (verifier.refusal()) status.state = State::failed;
    if (verifier.refusal()) status.why_failed = verifier.refusal()->to_string();
  }
  // The store may have been emptied while godwit was not running.
  if (status.health == Health::unknown) status.caught_up = false;
  status.counts.put_back = member.replica->status().put_back;
  for (Follower* const follower : followers_) {
    if (&follower->member() != &member) continue;
    // Writes that only an unreachable target holds are reported in that target's status.
    const bool is_of_target =
        member.replica->is_target() && follower->peer().name() != roles_.primary;
    if (is_of_target && is_away(follower->peer())) continue;
    const bool is_recorded = follower->peer().uncommitted_writes() == 0;
    status.caught_up = status.caught_up && is_recorded && follower->has_all();
    // Take the maximum, because a store's followers mostly work on the same keys.
    status.active = std::max(status.active, follower->window().active());
    // The backlog from a paused peer does not count as this store's lag.
    if (follower->peer().self().is_paused) continue;
    status.tasks = std::max(status.tasks, follower->waiting());
    const std::optional<Error>& trouble = follower->trouble();
    if (trouble && status.last_error.empty()) status.last_error = trouble->to_string();
    if (trouble && trouble->code() == Code::no_space) status.is_full = true;
    status.lag = std::max(status.lag, follower->lag(now));
  }
  for (const Member* const other : members_) {
    const Duration waited = other->replica->status().external.longest_wait(world_.mono_now());
    if (other != &member) status.lag = std::max(status.lag, waited);
  }
  const std::string missing = quorums_overlap() ? verifier.missing_for_vote() : "";
  if (!missing.empty()) {
    status.caught_up = false;
    status.last_error = kBeingFilled + ": " + missing;
  }
  const auto membership = check_membership();
  if (!membership) {
    status.health = Health::unhealthy;
    status.last_error = membership.error().to_string();
  }
  for (const replica::RemoteReplica* const each : options_.remote) {
    if (each->has_met_duplicate()) status.last_error = each->name() + kDuplicate;
  }
  return status;
}

replica::SelfReport Group::report_of(const std::string& store) const {
  const auto found = find(store);
  if (!found) return {};
  const WallTime now = world_.wall_now();
  const TargetStatus status = status_of(**found, now);
  // Report a fixed time instead of the lag. A growing lag would make every report differ.
  const bool is_behind = status.lag > Duration::zero();
  return {.health = status.health,
          .last_error = status.last_error,
          .caught_up = status.caught_up,
          .tasks = status.tasks,
          .lacks_since = is_behind ? now - status.lag : WallTime(),
          .in_doubt = status.in_doubt,
          .replicated = status.counts.replicated,
          .bytes = status.counts.bytes,
          .counted_since = status.counted_since};
}

/// Returns the status of a remote replica, from its node's report and from its progress in the
/// local feeds. If the node is unreachable, only that progress is known.
TargetStatus Group::status_of(const replica::RemoteReplica& remote, WallTime now) const {
  const replica::SelfReport& report = remote.report();
  const bool answers = remote.trouble().empty();
  const bool is_known = remote.self().id != 0;
  const auto& refusal = remote.refusal();
  TargetStatus status{.name = remote.name(),
                      .region = remote.region(),
                      .is_remote = true,
                      .is_known = is_known,
                      .health = answers ? report.health : Health::unhealthy,
                      .state = remote.self().is_paused ? State::paused : State::active,
                      .last_error = answers ? report.last_error : remote.trouble(),
                      .counted_since = report.counted_since,
                      .tasks = answers ? report.tasks : 0,
                      .in_doubt = report.in_doubt,
                      .caught_up = is_known && report.caught_up};
  if (refusal) status.last_error = refusal->to_string();
  if (remote.has_duplicate()) status.last_error = "this node" + kDuplicate;
  if (is_known && quorums_overlap() && !remote.self().may_vote) {
    status.caught_up = false;
    if (status.last_error.empty()) status.last_error = kBeingFilled;
  }
  status.counts.replicated = report.replicated;
  status.counts.bytes = report.bytes;
  if (report.lacks_since != WallTime()) status.lag = std::max(now - report.lacks_since, Duration());
  for (Member* const member : members_) {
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

GroupStatus Group::status() const {
  GroupStatus status{.name = options_.group,
                     .topology = options_.topology,
                     .at = world_.wall_now(),
                     .write_quorum = write_quorum_for(options_.mode),
                     .read_quorum = options_.read_quorum};
  std::set<std::string_view> conflicts;
  for (const Member* const member : members_) {
    status.targets.push_back(status_of(*member, status.at));
    status.in_doubt += member->replica->status().in_doubt;
    status.being_written += member->replica->status().external.being_written();
    status.removals_held += member->replica->self().held;
    conflicts.insert(member->conflicts.begin(), member->conflicts.end());
  }
  status.conflicts = conflicts.size();
  status.writes_degraded = counts_.writes_degraded;
  for (const replica::RemoteReplica* const each : options_.remote) {
    status.targets.push_back(status_of(*each, status.at));
  }
  return status;
}

ReplicationMetrics Group::metrics() const {
  std::vector<TargetStatus> stores = status().targets;
  for (TargetStatus& each : stores) {
    if (each.is_remote) each.counts = {};  // reported by the store's own node
  }
  ReplicationMetrics metrics = make_metrics(counts_, stores, world_.mono_now());
  const bool is_by_policy = options_.policy != ConflictPolicy::manual;
  if (is_by_policy) metrics.conflicts_resolved = metrics.conflicts_detected;
  return metrics;
}

asio::awaitable<std::vector<StoreProbe>> Group::probe(const Context& context) {
  std::vector<StoreProbe> probes;
  probes.reserve(members_.size());
  TaskGroup tasks(world_.executor());
  for (Member* const member : members_) {
    probes.push_back({.store = member->name()});
    tasks.spawn(probe_store(context, options_.health_check_timeout, member->replica->store(),
                            probes.back()));
  }
  co_await tasks.join();
  co_return probes;
}

}  // namespace godwit::group
