#include "mesh/mesh_status.h"

namespace godwit::mesh {
namespace {

TargetStatus status_from(const Peer& store, const Report& report, bool needs_vote) {
  TargetStatus status{.name = store.name(),
                      .region = store.options().replica.region,
                      .health = report.store.health,
                      .last_error = report.fault ? report.fault->to_string() : report.merge_error,
                      .is_full = report.store.is_full,
                      .counts = {.replicated = report.merged, .bytes = report.store.bytes},
                      .tasks = report.unfinished,
                      .dead_letters = report.store.holes,
                      .holes = report.store.holes,
                      .in_doubt = report.store.doubts,
                      .caught_up = report.is_complete && report.store.holes == 0,
                      .workers = store.options().workers};
  if (!report.is_complete && store.is_available()) {
    status.state = State::syncing;
    status.sync = {.is_total_known = false};
  }
  if (report.is_paused) status.state = State::paused;
  if (needs_vote && !report.may_vote) {
    status.caught_up = false;
    if (status.last_error.empty()) status.last_error = "is in initial sync and does not vote yet";
  }
  return status;
}

/// Adds the facts that only this process knows about its own store.
void add_own(const MeshStore& store, TargetStatus& status, GroupStatus& group) {
  status.counts = store.counts();
  status.active = store.unmerged;
  if (store.group() == nullptr) return;
  status.counts.put_back = store.group()->stores().local().report().put_back;
  status.counts.conflicts = store.group()->metrics().conflicts_detected;
  status.round_trip = store.group()->stores().local().latency();
  const GroupStatus own = store.group()->status();
  // Every store keeps the same losers.
  group.conflicts = std::max(group.conflicts, own.conflicts);
  group.in_doubt += own.in_doubt;
  group.left_out += own.left_out;
  group.unreadable += own.unreadable;
  group.being_written += own.being_written;
  group.removals_held += own.removals_held;
  group.scrubs.insert(group.scrubs.end(), own.scrubs.begin(), own.scrubs.end());
}

}  // namespace

GroupStatus status_of(World& world, MeshSet& set) {
  const MeshOptions& options = set.options();
  const std::vector<Peer*> peers = set.peers();
  GroupStatus group{.name = peers.front()->options().replica.group,
                    .topology = options.topology,
                    .at = world.wall_now(),
                    .write_quorum = set.write_quorum_for(options.mode),
                    .read_quorum = options.read_quorum};
  const bool needs_vote = options.topology == Topology::leaderless &&
                          options.write_quorum + options.read_quorum > peers.size();
  std::vector<Report> reports;
  for (const Peer* const store : peers) {
    const Report& report = reports.emplace_back(store->report());
    group.targets.push_back(status_from(*store, report, needs_vote));
    if (report.store.refused_name) group.background_failures.push_back(*report.store.refused_name);
  }
  auto status = group.targets.begin();
  const Result<void> is_unique = set.check_unique();
  for (const MeshStore& store : set.stores()) {
    if (!is_unique) status->health = Health::unhealthy;
    if (!is_unique) status->last_error = is_unique.error().to_string();
    add_own(store, *status++, group);
  }
  for (const RemoteStore& store : set.remote()) {
    status->is_remote = true;
    status->is_known = !store.news().release.empty();
    status++->round_trip = store.round_trip();
  }
  for (TargetStatus& store : group.targets) {
    for (Report& source : reports) {
      const Backlog& backlog = source.backlogs[store.name];
      store.caught_up &= backlog.keys == 0;
      if (source.is_paused || backlog.keys == 0) continue;  // A pause is no lag.
      // The sources mostly have the same keys.
      store.tasks = std::max(store.tasks, backlog.keys);
      store.lag = std::max<Duration>(store.lag, group.at - backlog.since);
    }
    store.caught_up &= store.tasks == 0;
    store.reads_locally =
        options.read_quorum == 1 && store.health == Health::healthy && store.state == State::active;
  }
  if (options.stores.policy == ConflictPolicy::merge) group.conflicts = 0;
  return group;
}

}  // namespace godwit::mesh
