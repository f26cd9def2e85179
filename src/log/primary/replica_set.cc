#include "log/primary/replica_set.h"

#include <fmt/core.h>

#include "log/decide/decide.h"
#include "world/for_each.h"

namespace godwit::log {
namespace {

using namespace std::chrono_literals;

/// How long a start waits for the other stores, once one has opened. Outlasts a claim's wait.
constexpr Duration kOpeningPatience = kHandoverTime + 2s;
constexpr Duration kFailoverPatience = 20s;
constexpr Duration kReplayPatience = 10s;
constexpr Duration kActionPause = 500ms;

Error displaced_group() {
  return Error(Code::precondition_failed, "another process has opened the group for writing")
      .with(Outcome::not_applied)
      .with_hint("let only one process write, and connect the others to it");
}

}  // namespace

ReplicaSet::ReplicaSet(World& world, const ReplicaSetOptions& options, FailureLog& failures)
    : world_(world),
      options_(options),
      failures_(failures),
      turn_(world),
      loops_(world.executor()) {}

Task<std::unique_ptr<ReplicaSet>> ReplicaSet::open(const Context& context,
                                                   std::span<const Setup> stores,
                                                   const ReplicaSetOptions& options,
                                                   FailureLog& failures) {
  std::unique_ptr<ReplicaSet> set(new ReplicaSet(context.world(), options, failures));
  Member::Group& group = *set;
  for (const Setup& each : stores) {
    set->members_.emplace_back(context.world(), group,
                               Replica::Resources{each.store, each.database, failures},
                               each.options);
  }
  set->primary_ = &set->members_.front();
  const Result<void> started = co_await set->start(context);
  if (started) co_return set;
  const Context ended = context.with_timeout({});
  co_await set->close(ended);
  co_return fail(started.error());
}

Task<void> ReplicaSet::start(const Context& context) {
  for (Member& member : members_) {
    GODWIT_CO_TRY(const auto last, co_await member.read_last_epoch());
    if (last && (!last_epoch_ || last->epoch > last_epoch_->epoch)) last_epoch_ = last;
  }
  const Context background = Context(world_).with_cancel(stop_.token());
  for (Member& member : members_) loops_.spawn(member.run(background));
  const auto is_open = [](const Member& member) { return member.replica() != nullptr; };
  const auto has_tried_all = [this] { return std::ranges::none_of(members_, &Member::is_opening); };
  GODWIT_CO_CHECK(co_await changed_.wait_until(
      context, [&] { return has_tried_all() || std::ranges::any_of(members_, is_open); }));
  std::ignore = co_await changed_.wait_until(context.with_timeout(kOpeningPatience), has_tried_all);
  if (std::ranges::none_of(members_, is_open)) co_return fail(*primary_->fault());
  if (!is_open(*primary_)) primary_ = &*std::ranges::find_if(members_, is_open);
  if (members_.size() == 1) co_return co_await lead_alone(context);

  if (Result<void> acted = co_await act(context); !acted) obstacle_ = std::move(acted).error();
  loops_.spawn(supervise(background));
  // A short job should see the writes of the earlier jobs, whichever stores those have reached.
  if (const std::shared_ptr<Leader> leader = leader_)
    std::ignore = co_await leader->wait_for_replay(context.with_timeout(kReplayPatience));
  co_return context.check();
}

Task<void> ReplicaSet::lead_alone(const Context& context) {
  GODWIT_CO_TRY(const auto inherited, co_await primary_->read_record(context));
  GODWIT_CO_CHECK(co_await lead(context, *primary_, {}, std::nullopt));
  if (!inherited) co_return Result<void>();
  // The store has been in a group, whose other stores may have later writes.
  co_return co_await replica().sequencer().submit(context, [&](Draft& draft) -> Result<void> {
    format::EpochRecord record;
    record.set_primary(primary_->name());
    record.set_last_unproven(draft.entry.position().epoch_number());
    record.set_last_failover(inherited->last_failover());
    record.set_moves(inherited->moves());
    draft.put(record_row(std::string(kEpochKey), record.SerializeAsString()));
    return {};
  });
}

std::vector<Member*> ReplicaSet::members() {
  std::vector<Member*> all{primary_};
  for (Member& member : members_) {
    if (&member != primary_) all.push_back(&member);
  }
  return all;
}

Result<Member*> ReplicaSet::find(const std::string& name) {
  const auto found = std::ranges::find(members_, name, &Member::name);
  if (found == members_.end())
    return fail(Code::not_found, "the group has no store '" + name + "'");
  return &*found;
}

Result<Member*> ReplicaSet::find_target(const std::string& name) {
  GODWIT_TRY(Member* const member, find(name));
  if (member == primary_) return fail(Code::not_found, "the primary is no target");
  return member;
}

void ReplicaSet::on_change(Member& member) {
  if (leader_) leader_->update();
  // The progress of a journal concerns only the leader.
  if (!leader_ || !member.is_available() || obstacle_ || !wanted_.empty()) changed_.notify_all();
  if (&member == primary_ &&
      std::exchange(was_primary_available_, member.is_available()) != member.is_available())
    changed_.notify_all();
}

bool ReplicaSet::expects_failover() const {
  return members_.size() > 1 && options_.policy.fails_over && !is_failover_paused_ && !obstacle_ &&
         !primary_->is_available();
}

Task<std::shared_ptr<Leader>> ReplicaSet::leader(const Context& context) {
  const auto is_settled = [this] { return !is_moving_ && (leader_ || obstacle_); };
  Result<void> waited;
  if (expects_failover()) {
    std::ignore = co_await changed_.wait_until(context.with_timeout(kFailoverPatience),
                                               [this] { return !expects_failover(); });
  }
  if (!is_settled()) waited = co_await changed_.wait_until(context, is_settled);
  if (waited && leader_) co_return leader_;
  co_return fail(Error(waited ? *obstacle_ : waited.error()).with(Outcome::not_applied));
}

Task<void> ReplicaSet::await_readable(const Context& context) {
  if (!leader_)
    GODWIT_CO_CHECK(co_await changed_.wait_until(context, [this] { return leader_ || obstacle_; }));
  const std::shared_ptr<Leader> leader = leader_;
  // An empty store must not deny the objects of the unreachable stores.
  if (!leader && replica().journal().received().empty()) co_return fail(*obstacle_);
  co_return leader ? co_await leader->wait_for_first_commit(context) : Result<void>();
}

Task<void> ReplicaSet::wait_until_current(const Context& context, const Member& member) {
  const std::shared_ptr<Leader> leader = leader_;
  if (!leader) co_return fail(primary_has_moved());
  if (&member == &leader->primary()) co_return Result<void>();
  constexpr std::uint64_t kAnyBacklog = std::numeric_limits<std::uint64_t>::max();
  GODWIT_CO_CHECK(co_await leader->wait_for(context, member, kAnyBacklog));
  Journal& journal = member.replica()->journal();
  const Position complete = journal.complete();
  co_return co_await journal.wait_until(context,
                                        [&] { return journal.applied().contains(complete); });
}

asio::awaitable<void> ReplicaSet::supervise(Context context) {
  while (context.check()) {
    const Result<void> acted = co_await act(context);
    const bool was_blocked = obstacle_.has_value();
    obstacle_ = acted ? std::nullopt : std::optional(acted.error());
    if (was_blocked != obstacle_.has_value()) changed_.notify_all();
    failures_.record({"choose a primary", ""}, acted);
    if (!acted || !wanted_.empty()) {
      std::ignore = co_await context.sleep(kActionPause);
    } else if (leader_ && !is_superseded_) {
      std::ignore = co_await changed_.wait(context);
    }
  }
}

/// Begins an epoch if the group needs one. Returns the obstacle, if any.
Task<void> ReplicaSet::act(const Context& context) {
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await turn_.acquire(context, {}));
  if (std::ranges::any_of(members_, &Member::is_displaced)) co_return fail(displaced_group());
  // A store with a later epoch may have the better log, so the group plans as at a start.
  if (!leader_ || (is_superseded_ && primary_->is_available())) {
    const Planner plan = [this](auto stores) {
      return plan_opening(policy(), stores, last_epoch_);
    };
    GODWIT_CO_CHECK(co_await succeed(context, Reason::start, plan));
  } else if (primary_->is_down_for(options_.failover.detection_window)) {
    GODWIT_CO_CHECK(check_failover_limits());
    const MoveOptions automatic{.kind = MoveKind::failover, .automatic = true};
    GODWIT_CO_CHECK(co_await fail_over(context, automatic));
    co_return Result<void>();
  } else if (is_superseded_) {
    co_return fail(Code::unavailable, "the primary is unavailable");
  }
  if (wanted_.empty()) co_return Result<void>();
  const MoveOptions quick{.patience = options_.failover.detection_window};
  Member& wanted = *find(wanted_).value();
  // The present primary serves meanwhile.
  if (wanted.is_available() && primary_->is_available())
    std::ignore = co_await switch_over(context, wanted, quick, /*is_announced=*/false);
  co_return Result<void>();
}

Result<void> ReplicaSet::check_failover_limits() const {
  const FailoverConfig& limits = options_.failover;
  if (!policy().fails_over || is_failover_paused_)
    return fail(Code::unavailable, "automatic failover is off");
  const WallTime now = world_.wall_now();
  const auto today = std::chrono::floor<std::chrono::days>(now);
  const auto count =
      std::ranges::count_if(failovers_, [today](WallTime at) { return at >= today; });
  if (std::cmp_greater_equal(count, limits.max_per_day))
    return fail(Code::unavailable, "the group has had `max_per_day` failovers today");
  if (!failovers_.empty() && now - failovers_.back() < limits.cooldown)
    return fail(Code::unavailable, "the last failover was less than `cooldown` ago");
  return {};
}

std::optional<WallTime> ReplicaSet::last_failover() const {
  return failovers_.empty() ? std::nullopt : std::optional(failovers_.back());
}

Task<MoveReport> ReplicaSet::move_primary(const Context& context, const MoveOptions& options) {
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await turn_.acquire(context, {}));
  if (members_.size() == 1) co_return fail(Code::precondition_failed, "the group has no target");
  if (std::ranges::any_of(members_, &Member::is_displaced)) co_return fail(displaced_group());
  Member* target = nullptr;
  if (!options.to.empty()) {
    GODWIT_CO_TRY(target, find(options.to));
    if (target->options().is_read_replica || (target == primary_ && leader_))
      co_return fail(Code::invalid_argument, fmt::format("'{}' cannot take over", options.to));
  }
  if (options.kind == MoveKind::failover) co_return co_await fail_over(context, options);
  if (!leader_) co_return fail(obstacle_.value_or(primary_has_moved()));
  for (const Feed& feed : leader_->feeds()) {
    Member& each = feed.target();
    if (target == nullptr && feed.is_in_sync() && !each.options().is_read_replica &&
        !each.is_filling())
      target = &each;
  }
  if (target == nullptr) co_return fail(Code::unavailable, "no target is in sync");
  co_return co_await switch_over(context, *target, options, /*is_announced=*/true);
}

Task<MoveReport> ReplicaSet::switch_over(const Context& context, Member& target,
                                         const MoveOptions& options, bool is_announced) {
  constexpr std::uint64_t kNearlyCaughtUp = 100;
  const std::shared_ptr<Leader> leader = leader_;
  const std::string former = primary_->name();
  MoveReport report{former, target.name(), moves_ + 2, MoveKind::switchover, options.automatic};
  const Context approach = context.with_timeout(options.dry_run ? Duration() : options.patience);
  const Result<void> is_near = co_await leader->wait_for(approach, target, kNearlyCaughtUp);
  if (target.is_filling())
    co_return fail(Code::unavailable, fmt::format("'{}' has no complete copy yet", target.name()));
  if (options.dry_run && target.is_available()) co_return report;
  if (!target.is_available())
    co_return fail(Code::unavailable, fmt::format("'{}' is unavailable", target.name()));
  GODWIT_CO_CHECK(is_near);

  is_moving_ = true;
  const Context blocked = context.with_timeout(options.patience);
  const auto is_drained = [&] { return replica().journal().unapplied() == 0; };
  Result<void> ready;
  // Imports and notifications continue to write.
  do {
    ready = co_await replica().sequencer().drain(blocked);
    if (ready) ready = co_await leader->wait_for(blocked, target);
  } while (ready && !is_drained());
  Result<Succession> moved = ready ? Result<Succession>() : fail(ready.error());
  if (ready) {
    const format::EpochRecord& record = leader->record();
    Succession plan{target.name(), target.name(), former, /*is_proven=*/true,
                    Names(record.members().begin(), record.members().end())};
    const bool was_member = std::erase(plan.members, target.name()) > 0;
    if (policy().has_members() && (was_member || policy().mode == Mode::sync))
      plan.members.push_back(former);
    const Reason reason = is_announced ? Reason::switchover : Reason::renewal;
    moved = co_await succeed(context, reason, [&plan](auto) { return plan; });
  }
  is_moving_ = false;
  changed_.notify_all();
  GODWIT_CO_CHECK(moved);
  if (is_announced && observers_.on_move) observers_.on_move(report);
  co_return report;
}

Task<MoveReport> ReplicaSet::fail_over(const Context& context, const MoveOptions& options) {
  // Without a leader, an operator can confirm any reachable store.
  LostPrimary lost = leader_ ? leader_->as_lost() : LostPrimary();
  const std::shared_ptr<Leader> leader = leader_;
  const Planner planner = [&](auto stores) {
    if (leader) lost = leader->as_lost();
    return plan_failover(policy(), stores, lost, !options.automatic, options.to);
  };
  GODWIT_CO_TRY(const auto stores, co_await gather(context, leader.get()));
  GODWIT_CO_TRY(Succession plan, planner(stores));
  const Position complete = std::ranges::find(stores, plan.successor, &Candidate::name)->complete;
  MoveReport report{leader ? lost.name : primary_->name(), plan.wanted, moves_ + 2,
                    MoveKind::failover, options.automatic};
  if (!plan.is_proven)
    report.lacking = lost.commit.index - std::min(complete.index, lost.commit.index);
  report.exact = plan.is_proven;
  if (options.dry_run) co_return report;
  GODWIT_CO_TRY(plan, co_await succeed(context, Reason::failover, planner));
  report.epoch = moves_ + 1;
  failovers_.push_back(world_.wall_now());
  if (!wanted_.empty()) {
    const MoveOptions patient{.patience = options.patience};
    std::ignore =
        co_await switch_over(context, *find(wanted_).value(), patient, /*is_announced=*/false);
  }
  report.to = primary_->name();
  if (observers_.on_move) observers_.on_move(report);
  co_return report;
}

Task<std::vector<Candidate>> ReplicaSet::gather(const Context& context, const Leader* leader) {
  std::vector<Candidate> stores;
  for (Member& member : members_) {
    if (member.options().is_read_replica) continue;
    Candidate& store = stores.emplace_back(Candidate{member.name(), member.is_available()});
    store.is_paused = member.is_paused();
    if (!store.is_reached) continue;
    GODWIT_CO_TRY(const auto record, co_await member.read_record(context));
    if (record) store.roles = {record->primary()};
    if (record && record->has_members())
      store.roles->members.emplace(record->members().begin(), record->members().end());
    store.is_filling = member.is_filling();
    store.promised = member.promised().number;
    store.complete = member.replica()->journal().complete();
    store.received = member.replica()->journal().received().end();
    store.is_recent = leader != nullptr && leader->is_recent(member, options_.failover.max_lag);
  }
  co_return stores;
}

/// Ends the present epoch, and begins the next as `planner` decides. After an error, the group may
/// have no leader.
Task<Succession> ReplicaSet::succeed(const Context& context, Reason reason, Planner planner) {
  const std::shared_ptr<Leader> leader = leader_;
  co_await end_epoch();
  obstacle_ = leader ? std::nullopt : obstacle_;
  const auto flush = [&](Member& member) -> asio::awaitable<void> {
    const Context limited = context.with_timeout(member.options().check_timeout);
    if (!co_await member.replica()->journal().flush(limited)) member.check_soon();
  };
  TaskGroup flushes(world_.executor());
  for (Member& member : members_) {
    const bool is_lost = reason == Reason::failover && leader && &member == primary_;
    if (member.is_available() && !is_lost) flushes.spawn(flush(member));
  }
  co_await flushes.join();
  changed_.notify_all();

  GODWIT_CO_TRY(const auto stores, co_await gather(context, leader.get()));
  for (const Candidate& store : stores) {
    if (store.is_reached && store.complete > replica().journal().complete())
      primary_ = find(store.name).value();
  }
  GODWIT_CO_TRY(const Succession plan, planner(stores));
  if (reason == Reason::start && plan.wanted != plan.former) reason = Reason::failover;
  GODWIT_CO_CHECK(co_await begin_epoch(context, plan, reason));
  wanted_ = plan.wanted == plan.successor ? "" : plan.wanted;
  co_return plan;
}

asio::awaitable<void> ReplicaSet::end_epoch() {
  if (!leader_) co_return;
  const std::shared_ptr<Leader> leader = std::exchange(leader_, nullptr);
  co_await leader->stop();
  replica().journal().observe_entries([](const format::Entry&) {});
  primary_->set_check_interval(std::nullopt);
}

/// Returns the next epoch, after a promise from each reachable store.
Task<Epoch> ReplicaSet::promise_epoch(const Context& context, const Succession& plan) {
  Epoch epoch{last_epoch_ ? last_epoch_->epoch.number + 1 : 1, world_.random()};
  std::vector<Member*> reached;
  for (Member& member : members_) {
    if (member.replica() != nullptr)
      epoch.number = std::max(epoch.number, member.promised().number + 1);
    const bool is_lost = plan.is_former_lost && member.name() == plan.former;
    if (member.name() == plan.successor ||
        (member.is_available() && !is_lost && !member.options().is_read_replica))
      reached.push_back(&member);
  }
  const auto promise = [&](std::size_t i) -> Task<void> {
    const Context limited = context.with_timeout(reached[i]->options().check_timeout);
    const Result<bool> promised = co_await reached[i]->promise(limited, epoch);
    if (!promised) reached[i]->check_soon();
    GODWIT_CO_CHECK(promised);
    GODWIT_ASSERT(*promised);
    co_return Result<void>();
  };
  GODWIT_CO_CHECK(co_await for_each_index(world_, reached.size(), reached.size(), promise));
  co_return epoch;
}

Task<void> ReplicaSet::begin_epoch(const Context& context, const Succession& plan, Reason reason) {
  Member& successor = *find(plan.successor).value();
  Replica& replica = *successor.replica();
  GODWIT_CO_TRY(const Epoch epoch, co_await promise_epoch(context, plan));
  const Context limited = context.with_timeout(kFailoverPatience);
  GODWIT_CO_CHECK(co_await replica.journal().flush(limited));

  GODWIT_CO_TRY(const auto inherited, co_await successor.read_record(limited));
  format::EpochRecord record = inherited.value_or(format::EpochRecord());
  record.set_primary(plan.successor);
  record.set_has_members(policy().has_members());
  record.mutable_members()->Assign(plan.members.begin(), plan.members.end());
  if (reason == Reason::failover)
    world_.mark(plan.is_proven ? "a failover has a proof" : "a failover has no proof");
  if (!plan.is_proven) record.set_last_unproven(epoch.number);
  if (reason == Reason::failover) record.set_last_failover(epoch.number);
  // A store that was behind has not seen all moves.
  record.set_moves(std::max(record.moves(), moves_) + (reason >= Reason::switchover ? 1 : 0));

  const Divergence undone{.is_proven = plan.is_proven, .replays = policy().replays_writes()};
  GODWIT_CO_TRY(std::vector<Delivery> first,
                co_await first_entry(limited, replica, epoch, record, undone));
  std::optional<Leader::Start> start;
  if (is_restoring(first.back().entry))
    world_.mark("the first entry of an epoch undoes entries");
  else
    start = {replica.journal().received().end(), first.back().entry};
  GODWIT_CO_CHECK(co_await replica.journal().receive(limited, first));
  GODWIT_CO_CHECK(co_await replica.journal().flush(limited));
  if (successor.is_filling() && start && start->previous == Position()) {
    format::Notes change;
    change.set_is_filling(false);  // No store has anything yet.
    GODWIT_CO_CHECK(replica.journal().note(change));
  }
  last_epoch_ = {epoch, plan.successor};
  for (Member& member : members_) GODWIT_CO_CHECK(co_await member.save_last_epoch(*last_epoch_));
  co_return co_await lead(context, successor, std::move(record), start);
}

Task<void> ReplicaSet::lead(const Context& context, Member& primary, format::EpochRecord record,
                            const std::optional<Leader::Start>& start) {
  primary_ = &primary;
  std::vector<Member*> targets = members();
  targets.erase(targets.begin());
  if (!targets.empty()) primary.set_check_interval(options_.failover.check_interval);
  const auto on_superseded = [this] {
    is_superseded_ = true;
    changed_.notify_all();
  };
  is_superseded_ = false;
  auto leader = std::make_shared<Leader>(
      world_, Leader::Parts{primary, std::move(targets), failures_, on_superseded}, policy(),
      std::move(record));
  GODWIT_CO_CHECK(co_await leader->start(context, start));
  leader_ = std::move(leader);
  moves_ = leader_->record().moves();
  obstacle_.reset();
  replica().journal().observe_entries([this](const format::Entry& entry) {
    if (observers_.on_entry) observers_.on_entry(entry);
  });
  if (observers_.on_epoch) observers_.on_epoch();
  changed_.notify_all();
  co_return Result<void>();
}

Task<void> ReplicaSet::catch_up(const Context& context, Member& member) {
  const std::shared_ptr<Leader> leader = leader_;
  if (!leader) co_return fail(obstacle_.value_or(primary_has_moved()));
  const Position goal = leader->primary().replica()->journal().applied().end();
  if (&member != &leader->primary())
    GODWIT_CO_CHECK(co_await leader->wait_for(context, member, 0, goal.index));
  if (const Error* const fault = member.fault()) co_return fail(*fault);
  Journal& journal = member.replica()->journal();
  const Duration patience = member.options().sync_timeout;
  const auto is_applied = [&] {
    return journal.applied().contains(goal) || !leader->check_targets(policy().mode);
  };
  GODWIT_CO_CHECK(co_await journal.wait_until(context.with_timeout(patience), is_applied));
  co_return co_await member.replica()->installer().catch_up(context, patience);
}

asio::awaitable<void> ReplicaSet::drain(const Context& context) {
  const std::shared_ptr<Leader> leader = leader_;
  if (!leader) co_return;
  std::ignore = co_await leader->wait_for_replay(context.with_timeout(kReplayPatience));
  if (leader->check_targets(policy().mode))
    std::ignore = co_await replica().sequencer().drain(context);
  // The status shows what remains.
  for (Member* const member : members()) std::ignore = co_await catch_up(context, *member);
}

asio::awaitable<void> ReplicaSet::close(const Context& context) {
  stop_.cancel();
  co_await loops_.join();
  if (leader_ && primary_->is_available() && leader_->check_targets(policy().mode))
    std::ignore = co_await replica().sequencer().drain(context);
  co_await end_epoch();
  const auto close = [&](Member& member) -> asio::awaitable<void> {
    const Context limited = member.fault() == nullptr ? context : context.with_timeout(2s);
    // The next process continues from the log, so nothing is lost if the store fails now.
    failures_.report({"close the log", member.name()}, co_await member.replica()->close(limited));
  };
  for (Member& member : members_) {
    if (member.replica() != nullptr) loops_.spawn(close(member));
  }
  co_await loops_.join();
}

}  // namespace godwit::log
