#include "coordination/incident_watch.h"

#include <algorithm>
#include <utility>

namespace godwit {
namespace {

const TargetStatus* find_target(const GroupStatus& status, const std::string& store) {
  const auto found = std::ranges::find(status.targets, store, &TargetStatus::name);
  return found == status.targets.end() ? nullptr : &*found;
}

/// Returns true if `store` works and can serve as a full copy again, or has left the group.
bool has_recovered(const GroupStatus& status, const std::string& store) {
  if (store == status.primary) return status.primary_health != Health::unknown;
  const TargetStatus* const target = find_target(status, store);
  return target == nullptr || (target->health == Health::healthy && !target->sync &&
                               target->standing == Standing::in_sync);
}

/// Returns true for exactly one of the nodes that have seen the primary's node fail.
bool has_first_target(const GroupStatus& status) {
  const TargetStatus* first = nullptr;
  for (const TargetStatus& target : status.targets) {
    if (target.health == Health::healthy && (first == nullptr || target.name < first->name))
      first = &target;
  }
  return first != nullptr && !first->is_remote;
}

/// Counts each set-aside write toward the failover that has given it up.
void count_lost_writes(IncidentLog& log, const std::map<std::uint32_t, std::uint64_t>& set_aside) {
  std::map<Incident*, std::uint64_t> counts;
  for (const auto& [epoch, count] : set_aside) {
    // A restart also begins an epoch, so a failover can lose the writes of several epochs.
    const auto failover = std::ranges::find_if(log, [epoch](const Incident& each) {
      return each.kind == IncidentKind::failover &&
             (each.epoch == epoch + 1 || (each.epoch > epoch && !each.is_lossless));
    });
    if (failover != log.end()) counts[&*failover] += count;
  }
  for (const auto& [failover, count] : counts)
    failover->lost_writes = std::max(failover->lost_writes, count);
}

std::string cause_of_move(const MoveOptions& options, const std::string& failure) {
  if (options.kind == MoveKind::switchover) {
    if (options.is_temporary) return "the primary's daemon was stopped";
    return options.automatic ? "an automatic failback" : "an operator's command";
  }
  if (options.automatic)
    return failure.empty() ? "the primary was unavailable or cut off" : failure;
  return failure.empty() ? "an operator's command" : "an operator's command, after: " + failure;
}

}  // namespace

std::vector<Incident> outages_in(const GroupStatus& status) {
  std::vector<Incident> outages;
  const auto add = [&outages](const std::string& store, const std::string& cause) {
    outages.push_back({.store = store, .cause = cause.empty() ? "it is unhealthy" : cause});
  };
  const std::optional<Refusal>& refusal = status.refusal;
  if (status.primary_health == Health::unhealthy) {
    add(status.primary, status.primary_error);
  } else if (refusal && !status.primary.empty() &&
             (refusal->store.empty() || refusal->store == status.primary)) {
    add(status.primary, refusal->why);
  }
  for (const TargetStatus& target : status.targets) {
    if (target.state == State::paused) continue;
    if (target.state == State::failed) {
      add(target.name, target.why_failed);
    } else if (target.health == Health::unhealthy) {
      add(target.name, target.last_error);
    } else if (target.is_full) {
      add(target.name, "the store is out of space");
    }
  }
  return outages;
}

std::vector<Incident> IncidentWatch::observe(const IncidentLog& log, const GroupStatus& status,
                                             const Facts& facts) {
  const auto is_recordable = [&](const Incident& outage) {
    return status.at - outage.began >= kMinOutage && open_incident(log, outage.store) == nullptr;
  };
  IncidentLog next = log;
  std::map<std::string, Outage> earlier = std::exchange(outages_, {});
  for (Incident& outage : outages_in(status)) {
    const auto known = earlier.extract(outage.store);
    outage.began = known ? known.mapped().incident.began : status.at;
    outages_[outage.store] = {outage,
                              known ? known.mapped().primary_restarts : facts.primary_restarts};
    if (facts.is_leading && is_recordable(outage)) next.push_back(outage);
  }
  // A primary's node cannot record its own absence, and its restart rules out a partition.
  if (const auto own = earlier.find(status.primary); own != earlier.end()) {
    const auto& [outage, restarts] = own->second;
    if (restarts != facts.primary_restarts && is_recordable(outage) && has_first_target(status))
      next.emplace_back(outage).ended = status.at;
  }

  count_lost_writes(next, facts.set_aside);
  if (!facts.is_leading) return next;
  for (Incident& incident : next) {
    const bool is_complete = status.primary_holes == 0 && !status.primary_sync;
    if (incident.epoch == status.epoch && facts.has_commits && is_complete)
      incident.is_lossless = true;
    if (!incident.ended && !outages_.contains(incident.store) &&
        has_recovered(status, incident.store))
      incident.ended = status.at;
  }
  return next;
}

IncidentLog IncidentWatch::with_unrecorded(IncidentLog log) const {
  for (const auto& [store, outage] : outages_) {
    if (open_incident(log, store) == nullptr) log.push_back(outage.incident);
  }
  return log;
}

Incident IncidentWatch::describe(const IncidentLog& log, const GroupStatus& status,
                                 const Move& move) const {
  const MoveReport& report = move.report;
  Incident incident{.kind = IncidentKind::switchover,
                    .store = report.from,
                    .began = status.at,
                    .ended = status.at,
                    .cause = cause_of_move(move.options, ""),
                    .successor = report.to,
                    .moved = status.at,
                    .epoch = report.epoch,
                    .is_lossless = true};
  if (move.options.kind == MoveKind::switchover) return incident;

  // The failover continues the outage that has led to it.
  std::string failure = status.primary_error;
  const IncidentLog known = with_unrecorded(log);
  const Incident* const outage = open_incident(known, report.from);
  if (outage != nullptr && outage->kind == IncidentKind::outage) {
    incident.began = outage->began;
    if (failure.empty()) failure = outage->cause;
  }
  const TargetStatus* const successor = find_target(status, report.to);
  const bool is_complete = successor != nullptr && successor->holes == 0 && !successor->sync;
  incident.kind = IncidentKind::failover;
  incident.ended.reset();
  incident.cause = move.is_former_removed
                       ? "the primary was left out of the config, as by `godwit recover`"
                       : cause_of_move(move.options, failure);
  incident.lost_writes = report.exact ? report.at_risk.size() : 0;
  incident.is_lossless =
      incident.lost_writes == 0 && is_complete && (report.exact || move.has_commits);
  if (!report.sync) incident.recovery_point = report.recovery_point;
  return incident;
}

}  // namespace godwit
