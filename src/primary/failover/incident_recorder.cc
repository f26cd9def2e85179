#include "primary/failover/incident_recorder.h"

#include <set>
#include <utility>

#include "replica/state/archive.h"

namespace godwit::primary {

asio::awaitable<void> IncidentRecorder::run(Context context) {
  constexpr Duration kSampleInterval = std::chrono::seconds(1);
  PrimaryRole& role = node_.role;
  bool is_saved = true;
  const WallTime started = node_.world.wall_now();
  while (co_await context.sleep(until_next(node_.world, kSampleInterval))) {
    if (role.epoch() == 0) continue;
    IncidentWatch::Facts facts = gather_facts();
    // A failover before the start of this process may have ended an epoch with a weaker mode.
    facts.has_commits = facts.has_commits && role.state().failovers.last >= started;
    if (role.learn_incidents(watch_.observe(role.state().incidents, status_(), facts)))
      is_saved = false;
    // The status reports a failing coordinator. Until it is back, heartbeats spread the records.
    if (is_saved || role.hold() || role.is_reconfiguring() || lease_.coordinator_error()) continue;
    const Context limited = context.with_timeout(patience_with(role.coordinator()));
    is_saved = (co_await role.sync(limited)).has_value();
  }
}

void IncidentRecorder::record_move(GroupState& next, const MoveOptions& options) const {
  IncidentWatch::Move move{options, expected_, has_commits(next)};
  // A primary that steps down for an offered successor has not compared the stores.
  if (expected_.epoch != next.epoch || expected_.to != next.primary) {
    move.report = {
        .from = node_.role.primary(), .to = next.primary, .epoch = next.epoch, .exact = false};
  }
  merge_incidents(next.incidents, {{watch_.describe(next.incidents, status_(), move)}});
}

bool IncidentRecorder::has_commits(const GroupState& state) const {
  return node_.group.options().mode != Mode::async && !state.may_lack_commits && !state.is_forced &&
         state.forced_epoch != state.epoch;
}

IncidentWatch::Facts IncidentRecorder::gather_facts() const {
  IncidentWatch::Facts facts{
      .is_leading = lease_.locate_primary().local != nullptr && lease_.check_serving(),
      .has_commits = has_commits(node_.role.state()),
      .primary_restarts = lease_.node_of(node_.role.primary()).restarts};
  std::set<std::pair<replica::Origin, std::string>> writes;  // several stores can hold a write
  for (const Member* const member : node_.group.replicas().members()) {
    for (const std::string& name : member->conflicts) {
      const auto write = replica::parse_set_aside(name);
      if (write && writes.emplace(write->origin, write->key).second)
        ++facts.set_aside[write->origin.epoch];
    }
  }
  return facts;
}

}  // namespace godwit::primary
