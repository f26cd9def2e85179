#include "primary/role/epoch_claim.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

namespace godwit::primary {
namespace {

group::TargetRole configured_role(const group::GroupOptions& options, const std::string& store) {
  const auto found = options.roles.find(store);
  return found == options.roles.end() ? group::TargetRole() : found->second;
}

/// Returns the stores that are absent or have lost their notes. A store that the config omits
/// counts as lost for good.
std::set<std::string> silent_stores(const MarkerSurvey& survey, const GroupState& state) {
  std::set<std::string> silent = survey.absent;
  for (const auto& [store, note] : survey.reached) {
    if (!note && state.has(store)) silent.insert(store);
  }
  if (!survey.is_complete(state.primary)) silent.insert(state.primary);
  return silent;
}

/// Returns true if the `silent` stores could have committed a write without any other store.
bool could_commit_alone(const std::set<std::string>& silent, const MarkerSurvey& survey,
                        const group::GroupOptions& options, const FailoverConfig& failover) {
  const GroupState& state = *survey.newest();
  const bool has_primary = silent.contains(state.primary);
  const auto is_excluded = [&](const std::string& store) {
    const replica::MarkerNote& note = *survey.reached.at(state.primary);
    return note.state.epoch == state.epoch && note.excluded.contains(store);
  };
  const bool has_successor =
      failover.automatic && std::ranges::any_of(silent, [&](const std::string& store) {
        return store != state.primary && !configured_role(options, store).is_read_replica &&
               (has_primary || !is_excluded(store));
      });
  if (!has_primary && !has_successor) return false;
  if (options.mode == Mode::async || options.on_insufficient_acks == OnInsufficientAcks::degrade)
    return true;
  if (options.mode == Mode::semi_sync) {
    const auto votes = [&](const std::string& store) {
      return !configured_role(options, store).is_read_replica;
    };
    return std::cmp_greater(std::ranges::count_if(silent, votes), options.min_sync_replicas);
  }
  // A `sync` commit needs all in-sync stores, but each failover leaves one store fewer.
  return has_successor || std::ranges::none_of(state.members, [&](const MemberState& member) {
           return member.is_in_sync() && member.name != state.primary &&
                  survey.reached.contains(member.name) && !silent.contains(member.name);
         });
}

/// Returns the recorded primary if possible, and otherwise the best store that was reached.
std::string choose_primary(const MarkerSurvey& survey, const group::GroupOptions& options) {
  const GroupState& state = *survey.newest();
  // An emptied primary is refilled, which needs all other stores.
  if (survey.absent.empty() && survey.reached.contains(state.primary)) return state.primary;
  const auto rank = [&](const auto& entry) {
    const std::string& store = entry.first;
    const group::TargetRole role = configured_role(options, store);
    return std::tuple(role.is_read_replica, !survey.is_complete(store), store != state.primary,
                      !state.member(store).is_in_sync(), store != options.configured_primary,
                      role.priority);
  };
  return std::ranges::min_element(survey.reached, {}, rank)->first;
}

}  // namespace

const GroupState* MarkerSurvey::newest() const {
  const GroupState* newest = nullptr;
  for (const auto& [store, note] : reached) {
    if (!note) continue;
    const GroupState& state = note->state;
    if (newest == nullptr ||
        std::tie(state.epoch, state.changes) > std::tie(newest->epoch, newest->changes))
      newest = &state;
  }
  return newest;
}

bool MarkerSurvey::is_complete(const std::string& store) const {
  const auto found = reached.find(store);
  return found != reached.end() && found->second && found->second->is_complete;
}

EpochClaim plan_claim(const MarkerSurvey& survey, const group::GroupOptions& options,
                      const FailoverConfig& failover, WallTime now, const std::string& to) {
  GODWIT_ASSERT(survey.newest() != nullptr);
  const GroupState& before = *survey.newest();
  const std::set<std::string> silent = silent_stores(survey, before);
  const std::string primary = to.empty() ? choose_primary(survey, options) : to;
  const bool is_moved = primary != before.primary;
  EpochClaim claim{.state = before};
  claim.is_certain = (survey.absent.empty() && !is_moved) ||
                     (before.member(primary).is_in_sync() &&
                      !could_commit_alone(silent, survey, options, failover));

  GroupState& state = claim.state;
  if (is_moved) {
    state.edit(before.primary).is_displaced = true;
    state.promote(primary, MoveKind::failover);
    state.failovers.last = now;
  }
  const bool continues_force = state.is_forced && state.forced_epoch == state.epoch;
  // A silent store may hold writes of the next epoch already.
  state.epoch = silent.empty() ? before.epoch + 1 : epoch_by_clock(before.epoch, now);
  ++state.changes;
  if (is_moved) {
    merge_incidents(state.incidents,
                    {{{.kind = IncidentKind::failover,
                       .store = before.primary,
                       .began = now,
                       .cause = "the primary was unavailable at a start with a new data_dir",
                       .successor = primary,
                       .moved = now,
                       .epoch = state.epoch}}});
  }
  if (continues_force || (!claim.is_certain && options.mode != Mode::async)) state.record_force();
  if (!claim.is_certain) {
    state.inherits_commits = state.may_lack_commits = true;
    for (const std::string& store : survey.absent) state.edit(store).standing = Standing::behind;
  }

  if (survey.absent.empty()) return claim;  // waiting would gain nothing
  const std::string absent = fmt::format("'{}'", fmt::join(survey.absent, "', '"));
  if (!survey.is_complete(primary) || configured_role(options, primary).is_read_replica) {
    claim.obstacle = fmt::format("no complete store can be the primary without {}", absent);
  } else if (!claim.is_certain && !(failover.automatic && options.merges_diverged_writes())) {
    claim.obstacle = fmt::format("{} cannot be reached and may hold newer writes", absent);
  } else if (is_moved && (!failover.automatic || before.failover_is_paused)) {
    claim.obstacle = fmt::format("{} cannot be reached, and automatic failover is off", absent);
  }
  return claim;
}

}  // namespace godwit::primary
