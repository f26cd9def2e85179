#include "log/group/status.h"

namespace godwit::log {
namespace {

Health health_of(const Member& member) {
  if (member.is_opening()) return Health::unknown;
  if (member.fault() == nullptr) return Health::healthy;
  const bool is_new = member.replica() != nullptr &&
                      member.replica()->journal().fault() == nullptr && !member.is_down_for({});
  return is_new ? Health::degraded : Health::unhealthy;
}

/// Returns the number of keys whose bodies the store lacks. Reports one key that has no plain name.
std::uint64_t count_holes(const Member& member, GroupStatus& status) {
  if (member.replica() == nullptr) return 0;
  std::uint64_t holes = 0;
  bool has_refused_name = false;
  for (const auto& [key, refusal] : member.replica()->installer().refusals()) {
    if (refusal.lacks_body) {
      ++holes;
    } else if (!std::exchange(has_refused_name, true)) {
      status.background_failures.push_back(
          {member.name(), "install " + key, refusal.since, refusal.error.to_string()});
    }
  }
  return holes;
}

TargetStatus status_of_target(const Member& member, GroupStatus& group) {
  TargetStatus status{.name = member.name(),
                      .region = member.options().replica.region,
                      .is_known = false,
                      .health = health_of(member),
                      .standing = Standing::behind,
                      .round_trip = member.latency()};
  if (member.is_filling()) {
    status.state = State::syncing;
    status.standing = Standing::joining;
    status.sync.emplace().is_total_known = false;
  }
  if (member.is_paused()) status.state = State::paused;
  if (const Error* const fault = member.fault()) {
    status.last_error = fault->to_string();
    status.is_full = fault->code() == Code::no_space;
  }
  if (member.replica() != nullptr) status.in_doubt = member.replica()->installer().doubts();
  group.in_doubt += status.in_doubt;
  status.dead_letters = status.holes = count_holes(member, group);
  return status;
}

void add_progress(const Feed& feed, const Leader& leader, TargetStatus& status) {
  Replica* const replica = feed.target().replica();
  status.is_known = true;
  status.counts.attempts = feed.counts().attempts;
  status.counts.bytes = feed.counts().bytes;
  status.lag = feed.lag();
  status.tasks = feed.backlog();
  if (replica == nullptr) return;
  if (status.tasks == 0) status.tasks = replica->journal().unapplied();
  status.tasks += replica->installer().backlog();
  status.is_full |= replica->installer().is_store_full();
  status.caught_up = status.tasks == 0 && !status.sync;
  if (status.sync) {
    status.sync->total_objects = feed.missing().objects;
    status.sync->total_bytes = feed.missing().bytes;
    return;
  }
  const bool holds_commits = feed.complete_index() >= leader.commit() && feed.complete_index() > 0;
  if (feed.is_in_sync() || (holds_commits && leader.counts_on(feed)))
    status.standing = Standing::in_sync;
  status.writes_at_risk = holds_commits ? 0 : feed.backlog();
}

void add_scrub(const Member& member, GroupStatus& group) {
  if (member.replica() == nullptr) return;
  const format::Scrub& last = member.replica()->journal().notes().last_scrub();
  const Installer::Damage& damage = member.replica()->installer().damage();
  ScrubStatus status{member.name(), std::nullopt,    last.objects(),
                     last.bytes(),  damage.repaired, damage.remaining.size()};
  if (last.has_finished()) status.finished = WallTime(Duration(last.finished()));
  if (status != ScrubStatus{member.name()}) group.scrubs.push_back(std::move(status));
}

}  // namespace

GroupStatus status_of(World& world, ReplicaSet& stores) {
  const Member& primary = stores.primary();
  const Leader* const leader = stores.current_leader();
  GroupStatus status{.name = primary.options().replica.group,
                     .at = world.wall_now(),
                     .primary = primary.name(),
                     .primary_region = primary.options().replica.region,
                     .primary_health = health_of(primary),
                     .epoch = stores.moves() + 1,
                     .last_failover = stores.last_failover(),
                     .failover_is_paused = stores.is_failover_paused()};
  status.primary_holes = count_holes(primary, status);
  status.in_doubt = primary.replica()->installer().doubts();
  if (primary.fault() != nullptr) status.primary_error = primary.fault()->to_string();
  for (const Member* const member : stores.members()) {
    add_scrub(*member, status);
    if (member != &primary) status.targets.push_back(status_of_target(*member, status));
  }
  const std::optional<Error>& obstacle = stores.obstacle();
  if (leader == nullptr) {
    if (obstacle) status.refusal = {status.at, "", obstacle->to_string(), /*awaits_failover=*/true};
    return status;
  }
  if (obstacle) status.failover_hold = {obstacle->message(), std::nullopt};
  if (const Result<void> targets = leader->check_targets(stores.policy().mode); !targets)
    status.refusal = {status.at, "", targets.error().to_string()};
  status.writes_degraded = leader->degraded_writes();
  for (const Feed& feed : leader->feeds())
    add_progress(feed, *leader,
                 *std::ranges::find(status.targets, feed.target().name(), &TargetStatus::name));
  return status;
}

}  // namespace godwit::log
