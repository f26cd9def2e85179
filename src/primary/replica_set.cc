#include "primary/replica_set.h"

#include <fmt/core.h>

#include "base/suggest.h"
#include "replica/decide/decide.h"

namespace godwit::log {

using namespace std::chrono_literals;

namespace {

bool has_failovers_left(const FailoverConfig& limits, const FailoverCount& count, WallTime now) {
  const bool is_today = count.last >= std::chrono::floor<std::chrono::days>(now);
  return (is_today ? count.that_day : 0) < limits.max_per_day;
}

}  // namespace

Result<void> check_failover_limits(const FailoverConfig& limits, const FailoverCount& count,
                                   WallTime now) {
  if (!has_failovers_left(limits, count, now))
    return fail(Code::unavailable, "the group has had `max_per_day` failovers today");
  if (limits.cooldown > Duration() && now - count.last < limits.cooldown)
    return fail(Code::unavailable, "the last failover was less than `cooldown` ago");
  return {};
}

Result<void> check_not_displaced(const std::list<Member>& stores) {
  if (std::ranges::none_of(stores, &Member::is_displaced)) return {};
  return fail(Error(Code::precondition_failed, "another process has opened the group for writing")
                  .with(Outcome::not_applied)
                  .with_hint("let only one process write, and connect the others to it"));
}

Result<void> check_confirmed(ReplicaSet& stores, std::string_view prefix) {
  const std::set<std::string>& keys = stores.replica().journal().unconfirmed();
  if (keys.empty() || stores.policy().mode == Mode::async) return {};
  const auto key = keys.lower_bound(std::string(prefix));
  if (key == keys.end() || !key->starts_with(prefix) ||
      std::ranges::none_of(stores.peers(), &Peer::is_remote))
    return {};
  return fail(Error(Code::unavailable,
                    fmt::format("no target has confirmed the last write of '{}' yet", *key))
                  .with_hint("bring a target back, or replace it"));
}

bool cancels_failback(const FailoverConfig& failover, const GroupState& state,
                      const std::string& primary, const MoveOptions& options) {
  return failover.failback == Failback::automatic && options.kind == MoveKind::switchover &&
         options.to == primary && std::ranges::any_of(state.members, &MemberState::is_displaced);
}

void log_seat(const FailureLog& log, const Peer& store, bool has_seat) {
  if (!has_seat && !store.is_leaving) return;  // The status shows the store as joining.
  log.sink().write(LogLevel::info,
                   has_seat ? "a store has joined the group" : "a store has left the group",
                   {{"store", store.name()}});
}

ReplicaSet::ReplicaSet(World& world, std::span<const Setup> stores,
                       const ReplicaSetOptions& options, FailureLog& failures)
    : world_(world),
      options_(options),
      failures_(failures),
      home_(stores.front().options.replica.store),
      turn_(world),
      loops_(world.executor()) {
  for (const Setup& each : stores) {
    members_.emplace_back(world, *this, Replica::Resources{each.store, each.database, failures},
                          each.options);
  }
  local_ = &members_.front();  // NOLINT(*-prefer-member-initializer): needs the loop
}

Task<void> ReplicaSet::open_members(const Context& context) {
  // How long the other stores may take, once one has opened. Outlasts a claim's wait.
  constexpr Duration kOpeningPatience = kHandoverTime + 2s;
  for (Member& member : members_) loops_.spawn(member.run(background_));
  const auto has_tried_all = [this] { return std::ranges::none_of(members_, &Member::is_opening); };
  GODWIT_CO_CHECK(co_await changed_.wait_until(
      context, [&] { return has_tried_all() || std::ranges::any_of(members_, &Member::is_open); }));
  std::ignore = co_await changed_.wait_until(context.with_timeout(kOpeningPatience), has_tried_all);
  // A lost response does not show that the store is down, so further attempts follow.
  GODWIT_CO_CHECK(co_await changed_.wait_until(context, [this] {
    return std::ranges::any_of(members_, &Member::is_open) || local_->is_down_for({}) ||
           local_->fault()->outcome() != Outcome::unknown;
  }));
  if (std::ranges::none_of(members_, &Member::is_open)) {
    for (const Member& other : members_) {
      if (&other != local_ && other.fault() != nullptr)
        failures_.report({"open the store", other.name()}, Result<void>(fail(*other.fault())));
    }
    Error fault = *local_->fault();
    MountPoint* const mount = local_->store().mount_point();
    Result<std::string> place;
    if (mount != nullptr) place = co_await mount->name(context);
    if (!place) {
      fault = std::move(fault).with_hint(
          "mount the disk or restore the directory, or else start with a new data_dir");
    }
    co_return fail(std::move(fault));
  }
  if (!local_->is_open()) local_ = &*std::ranges::find_if(members_, &Member::is_open);
  co_return Result<void>();
}

std::vector<Member*> ReplicaSet::members() {
  std::vector<Member*> all{local_};
  for (Member& member : members_) {
    if (&member != local_) all.push_back(&member);
  }
  return all;
}

Result<Member*> ReplicaSet::find(const std::string& name) {
  const auto found = std::ranges::find(members_, name, &Member::name);
  if (found != members_.end()) return &*found;
  Names names;
  for (const Member& member : members_) names.push_back(member.name());
  return fail(Error(Code::not_found, fmt::format("this process serves no store '{}'", name))
                  .with_hint(suggest(name, names)));
}

Result<Member*> ReplicaSet::find_target(const std::string& name) {
  GODWIT_TRY(Member* const member, find(name));
  if (member != local_ || !has_primary()) return member;
  return fail(Error(Code::not_found, fmt::format("'{}' is the primary, not a target", name))
                  .with_hint("run `godwit failover` or `godwit switchover` first"));
}

Task<std::uint64_t> ReplicaSet::check_replaceable(const Context& context, const std::string& name) {
  GODWIT_CO_TRY(const Member* const member, find_target(name));
  const Peer& primary = *peers().front();
  // The store may have each body that the primary lacks, and all writes of a failed primary.
  std::uint64_t at_risk = primary.report().holes;
  if (!primary.is_available() && member->is_open()) {
    const std::string all_keys;
    GODWIT_CO_TRY(const replica::Usage own,
                  co_await member->replica()->catalog().usage(context, all_keys));
    at_risk = static_cast<std::uint64_t>(own.objects);
  }
  if (at_risk == 0 || !member->is_available()) co_return at_risk;
  co_return fail(
      Error(Code::precondition_failed,
            fmt::format("'{}' works, and no other available store holds {} of its writes", name,
                        at_risk))
          .with_hint("make the other stores available, and wait until they have caught up"));
}

Task<std::uint64_t> ReplicaSet::replace(const Context& context, const std::string& name) {
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await turn_.acquire(context, {}));
  GODWIT_CO_TRY(const std::uint64_t at_risk, co_await check_replaceable(context, name));
  find(name).value()->close_soon(Member::Sequel::refill);
  co_return at_risk;
}

std::optional<Replication> ReplicaSet::replication() const {
  return leader_ ? std::optional(leader_->describe()) : std::nullopt;
}

bool ReplicaSet::is_current(const Member& member) const {
  return member.is_open() && ((leader_ && &member == local_) || member.follower().is_current());
}

void ReplicaSet::set_obstacle(const Result<void>& acted) {
  const bool was_blocked = obstacle_.has_value();
  obstacle_ = acted ? std::nullopt : std::optional(acted.error());
  if (was_blocked == obstacle_.has_value()) return;
  changed_.notify_all();
  if (obstacle_ && policy().fails_over && !peers().front()->is_available() &&
      observers_.on_failed_failover)
    observers_.on_failed_failover(*obstacle_);
}

Task<void> ReplicaSet::ask_to_move(const Context& context, const std::string& to,
                                   const MoveOptions& options) {
  const std::string& from = peers().front()->name();
  if (!options_.may_move || from == to) co_return Result<void>();
  co_return co_await options_.may_move(context, from, to, options);
}

std::string ReplicaSet::due_switchover(const GroupState& state, const std::string& wanted) {
  const bool fails_back = wanted.empty() && options_.failover.failback == Failback::automatic &&
                          state.member(home_).is_displaced && !state.failover_is_paused &&
                          has_failovers_left(options_.failover, state.failovers, world_.wall_now());
  const std::string& to = fails_back ? home_ : wanted;
  const bool is_ready = std::ranges::any_of(leader_->feeds(), [&to](const Feed& feed) {
    return feed.target().name() == to && can_lead(feed);
  });
  const MonoTime now = world_.mono_now();
  if (!is_ready) {
    switchover_due_ = kNoDeadline;
  } else if (switchover_due_ == kNoDeadline) {
    switchover_due_ = now + (fails_back ? state.failbacks.wait(options_.failover.cooldown) : 0s);
  }
  return now < switchover_due_ ? "" : to;
}

std::vector<Incident> ReplicaSet::observe_incidents(const IncidentLog& log,
                                                    IncidentWatch::Facts facts) {
  if (!observers_.status) return {};
  const GroupStatus status = observers_.status();
  facts.has_commits =
      leader_ && leader_->record().last_unproven() < status.epoch * kEpochsPerPrimary;
  for (const auto& [epoch, count] : observers_.count_set_aside())
    facts.set_aside[static_cast<std::uint32_t>(epoch / kEpochsPerPrimary)] += count;
  return incidents_.observe(log, status, facts);
}

void ReplicaSet::describe_state(const GroupState& state, GroupStatus& status) const {
  if (state.failovers.last != WallTime()) status.last_failover = state.failovers.last;
  status.failover_is_paused = state.failover_is_paused;
  status.incidents = incidents_.with_unrecorded(state.incidents);
  if (options_.failover.failback != Failback::automatic || !state.member(home_).is_displaced)
    return;
  status.failback = {state.failbacks.wait(options_.failover.cooldown)};
  if (has_failovers_left(options_.failover, state.failovers, world_.wall_now())) return;
  status.failback->obstacle =
      fmt::format("the group has had {} failovers today, so none is left for a relapse",
                  state.failovers.that_day);
}

void ReplicaSet::update_targets() {
  if (!leader_ || leader_->is_alone()) return;
  std::vector<Peer*> targets = peers();
  std::erase(targets, local_);
  leader_->set_targets(targets);
}

Task<Peer*> ReplicaSet::prepare_switchover(const Context& context, const MoveOptions& options) {
  constexpr std::uint64_t kNearlyCaughtUp = 100;
  const std::shared_ptr<Leader> leader = leader_;
  if (!leader) co_return fail(obstacle_.value_or(primary_has_moved()));
  // A new target may have all bodies already, and lack only the news that its copy is complete.
  const Context brief = context.with_timeout(2 * kSuspicion);
  for (const Peer* const store : peers()) {
    if (store != local_ && store->state().is_filling && store->report().missing_bodies() == 0)
      std::ignore = co_await leader->wait_for(brief, *store, kNearlyCaughtUp);
  }
  const Feed* feed = nullptr;
  for (const Feed& each : leader->feeds()) {
    const MemberOptions& store = each.target().options();
    const bool fits = options.to.empty() ? can_lead(each) : each.target().name() == options.to;
    if (fits && !store.is_read_replica &&
        (feed == nullptr || store.priority < feed->target().options().priority))
      feed = &each;
  }
  if (feed == nullptr && options.to.empty())
    co_return fail(Code::unavailable, "no target is in sync");
  if (feed == nullptr)
    co_return fail(Code::invalid_argument, fmt::format("'{}' cannot take over", options.to));
  Peer& target = feed->target();
  const Context approach = context.with_timeout(options.dry_run ? Duration() : options.patience);
  const Result<void> is_near = co_await leader->wait_for(approach, target, kNearlyCaughtUp);
  // A complete target counts only once the other targets' read leases have ended.
  const Context seating = context.with_timeout(2 * kReadLease);
  while (!feed->status.is_counted && !feed->is_filling() && feed->is_in_sync() &&
         !target.is_leaving) {
    if (!co_await seating.sleep(50ms)) break;
  }
  if (target.is_leaving)
    co_return fail(Code::precondition_failed, fmt::format("'{}' is leaving", target.name()));
  if (feed->is_filling() || !feed->status.is_counted)
    co_return fail(Code::unavailable, fmt::format("'{}' has no complete copy yet", target.name()));
  if (target.is_paused())
    co_return fail(Code::precondition_failed, fmt::format("'{}' is paused", target.name()));
  if (!target.is_available())
    co_return fail(Code::precondition_failed, fmt::format("'{}' is unavailable", target.name()));
  if (!options.dry_run) GODWIT_CO_CHECK(is_near);
  co_return &target;
}

Task<void> ReplicaSet::drain_into(const Context& context, const Peer& target) {
  const std::shared_ptr<Leader> leader = leader_;
  if (!leader) co_return fail(primary_has_moved());
  Result<void> drained = co_await leader->hold_writes(context);
  // Imports and notifications continue to write.
  do {
    if (drained) drained = co_await replica().sequencer().drain(context);
    if (drained) drained = co_await leader->wait_for(context, target);
  } while (drained && replica().journal().unapplied() > 0);
  if (!drained) leader->release_writes();
  co_return drained;
}

std::optional<WallTime> recovery_point_of(const Peer& store, const IncidentLog& moves) {
  const FollowerState state = store.state();
  if (state.applied_time == HybridTime()) return std::nullopt;
  WallTime point = state.applied_time.wall();
  for (const Incident& move : moves) {
    if (move.epoch > state.complete.epoch.number / kEpochsPerPrimary)
      point = std::min(point, move.moved);
  }
  return point;
}

asio::awaitable<std::shared_ptr<void>> drain_briefly(const Context& context,
                                                     std::shared_ptr<Leader> leader,
                                                     const MoveOptions& options) {
  if (!leader || options.automatic || options.dry_run || !leader->primary().is_available())
    co_return nullptr;
  const std::shared_ptr<void> held(leader.get(), [leader](void*) { leader->release_writes(); });
  const Context brief = context.with_timeout(1s);
  std::vector<const Peer*> targets;
  for (const Feed& feed : leader->feeds()) targets.push_back(&feed.target());
  // The failover reports whatever remains.
  std::ignore = co_await leader->hold_writes(brief);
  for (const Peer* const target : targets) {
    if (target->is_available()) std::ignore = co_await leader->wait_for(brief, *target);
  }
  co_return held;
}

Task<void> ReplicaSet::begin_epoch(const Context& context, const Epoch& epoch,
                                   const Succession& plan, std::uint32_t moves, Naming naming,
                                   std::vector<format::Row> records) {
  Member& successor = *find(plan.successor).value();
  Replica& replica = *successor.replica();
  const Context limited = context.with_timeout(20s);
  co_await successor.follower().stop();
  GODWIT_CO_CHECK(co_await replica.journal().flush(limited));

  GODWIT_CO_TRY(const auto inherited, co_await read_record(limited, replica));
  format::EpochRecord record = inherited.value_or(format::EpochRecord());
  record.set_primary(plan.successor);
  record.set_has_members(policy().has_members());
  record.mutable_members()->Assign(plan.members.begin(), plan.members.end());
  if (plan.is_failover) {
    world_.mark(plan.is_proven ? "a failover has a proof" : "a failover has no proof");
    record.set_last_failover(epoch.number);
  }
  if (!plan.is_proven) record.set_last_unproven(epoch.number);
  if (plan.is_loss) record.set_last_loss(epoch.number);
  if (plan.is_loss && !policy().replays) {
    record.set_refuses_until(
        Duration((world_.wall_now() + policy().pause_after_loss).time_since_epoch()).count());
  }
  record.set_moves(moves);

  records.push_back(record_row(std::string(kEpochKey), record.SerializeAsString()));
  const Divergence undone{.is_proven = plan.is_proven, .replays = policy().replays_writes()};
  GODWIT_CO_TRY(FirstEntry first,
                co_await first_entry(limited, replica, epoch, std::move(records), undone));
  std::optional<Leader::Start> start;
  if (is_restoring(first.pieces.back().entry))
    world_.mark("the first entry of an epoch undoes entries");
  else
    start = {replica.journal().received().end(), first.pieces.back().entry};
  // After a crash, the former primary must not continue alone below an entry that outranks it.
  for (Member& member : members_)
    GODWIT_CO_CHECK(co_await member.save_last_epoch({epoch, plan.successor}));
  GODWIT_CO_CHECK(co_await replica.journal().receive(limited, first.pieces));
  GODWIT_CO_CHECK(co_await replica.journal().flush(limited));
  if (successor.is_filling() && start && start->previous == Position()) {
    format::Notes change;
    change.set_is_filling(false);  // No store has anything yet.
    GODWIT_CO_CHECK(replica.journal().note(change));
  }
  GODWIT_CO_CHECK(co_await lead(context, successor, std::move(record), start, std::move(naming)));
  // The former primary hands these over again if it returns.
  for (const format::Row& protection : first.protections) {
    failures_.report({"replay a protection", successor.name()},
                     co_await successor.keep_for_review(limited, protection));
  }
  co_return Result<void>();
}

Task<void> ReplicaSet::lead(const Context& context, Member& primary, format::EpochRecord record,
                            const std::optional<Leader::Start>& start, Naming naming) {
  local_ = &primary;
  std::vector<Peer*> targets = peers();
  std::erase(targets, &primary);
  if (!targets.empty()) primary.set_check_interval(options_.failover.check_interval);
  const auto on_superseded = [this] {
    is_superseded_ = true;
    changed_.notify_all();
  };
  is_superseded_ = false;
  Leader::Parts parts{primary,
                      std::move(targets),
                      failures_,
                      on_superseded,
                      std::bind_front(&ReplicaSet::set_seat, this),
                      std::move(naming)};
  auto leader = std::make_shared<Leader>(world_, std::move(parts), policy(), std::move(record));
  GODWIT_CO_CHECK(co_await leader->start(context, start));
  leader_ = std::move(leader);
  obstacle_.reset();
  update_targets();
  primary.observe_entries([this](const format::Entry& entry) {
    if (observers_.on_entry) observers_.on_entry(entry);
  });
  if (observers_.on_epoch) observers_.on_epoch();
  changed_.notify_all();
  co_return Result<void>();
}

asio::awaitable<void> ReplicaSet::end_epoch() {
  if (!leader_) co_return;
  const std::shared_ptr<Leader> leader = std::exchange(leader_, nullptr);
  co_await leader->stop();
  local_->observe_entries(nullptr);
  local_->set_check_interval(std::nullopt);
}

Task<void> ReplicaSet::catch_up(const Context& context, Peer& store) {
  const std::shared_ptr<Leader> leader = leader_;
  const Result<Member*> own = find(store.name());
  if (!leader && !(own && is_current(**own)))
    co_return fail(obstacle_.value_or(primary_has_moved()));
  // A node without the primary aims at the entries that it has received.
  const Journal& source = replica().journal();
  const Position goal = leader ? source.applied().end() : source.complete();
  if (leader && &store != &leader->primary())
    GODWIT_CO_CHECK(co_await leader->wait_for(context, store, 0, goal.index));
  if (const Error* const fault = store.fault()) co_return fail(*fault);
  if (!own) co_return Result<void>();  // The other node installs without this one.
  Replica& replica = *(*own)->replica();
  const Duration patience = store.options().sync_timeout;
  const auto is_applied = [&] {
    return replica.journal().applied().contains(goal) ||
           (leader && !leader->check_targets(policy().mode));
  };
  GODWIT_CO_CHECK(
      co_await replica.journal().wait_until(context.with_timeout(patience), is_applied));
  co_return co_await replica.installer().catch_up(context, patience);
}

asio::awaitable<void> ReplicaSet::drain(const Context& context) {
  const std::shared_ptr<Leader> leader = leader_;
  if (!leader) co_return;
  std::ignore = co_await leader->wait_for_replay(context.with_timeout(kReplayPatience));
  if (leader->check_targets(policy().mode))
    std::ignore = co_await replica().sequencer().drain(context);
  const Position before = replica().journal().received().end();
  std::vector<Peer*> working;  // The status shows what remains at the other stores.
  for (Peer* const store : peers()) {
    // A store that throttles fails its health checks, but has only asked for a later attempt.
    const Context patient = context.with_timeout(store->options().sync_timeout);
    Result<void> caught_up;
    while (!(caught_up = co_await catch_up(context, *store))) {
      if (store->fault() == nullptr || store->fault()->code() != Code::throttled) break;
      if (!co_await patient.sleep(100ms)) break;
    }
    if (caught_up) working.push_back(store);
  }
  if (leader != leader_ || !leader->check_targets(policy().mode)) co_return;
  // The copies of other programs' files have yielded checksums, which need a last entry.
  failures_.report({"record checksums", local_->name()},
                   co_await replica().importer().checksums().commit(context));
  const auto no_change = [](Draft&) { return Result<void>(); };
  std::ignore = co_await replica().write(context, no_change);  // follows any periodic commit
  if (replica().journal().received().end() == before) co_return;
  for (Peer* const store : working) std::ignore = co_await catch_up(context, *store);
}

asio::awaitable<void> ReplicaSet::close(const Context& context) {
  stop_.cancel();
  co_await loops_.join();
  if (leader_ && local_->is_available() && leader_->check_targets(policy().mode))
    std::ignore = co_await replica().sequencer().drain(context.with_timeout(5s));
  co_await end_epoch();
  for (Member& member : members_) loops_.spawn(member.close(context));
  for (Member& member : former_members_) loops_.spawn(member.close(context));
  co_await loops_.join();
}

}  // namespace godwit::log
