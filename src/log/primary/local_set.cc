#include "log/primary/local_set.h"

#include <fmt/core.h>

#include "log/decide/decide.h"
#include "world/for_each.h"

namespace godwit::log {
namespace {

using namespace std::chrono_literals;

constexpr Duration kFailoverPatience = 20s;
constexpr Duration kActionPause = 500ms;

}  // namespace

Task<void> LocalSet::start(const Context& context) {
  for (Member& member : members_) {
    GODWIT_CO_TRY(const auto last, co_await member.read_last_epoch());
    if (last && (!last_epoch_ || last->epoch > last_epoch_->epoch)) last_epoch_ = last;
  }
  GODWIT_CO_CHECK(co_await open_members(context));
  if (members_.size() == 1) co_return co_await lead_alone(context);

  if (Result<void> acted = co_await act(context); !acted) obstacle_ = std::move(acted).error();
  loops_.spawn(supervise(background()));
  // A short job should see the writes of the earlier jobs, whichever stores those have reached.
  if (const std::shared_ptr<Leader> leader = leader_)
    std::ignore = co_await leader->wait_for_replay(context.with_timeout(kReplayPatience));
  co_return context.check();
}

Task<void> LocalSet::lead_alone(const Context& context) {
  GODWIT_CO_TRY(const auto inherited, co_await read_record(context, replica()));
  GODWIT_CO_CHECK(co_await lead(context, *local_, {}, std::nullopt));
  if (!inherited) co_return Result<void>();
  moves_ = inherited->moves();
  // The store has been in a group, whose other stores may have later writes.
  co_return co_await replica().sequencer().submit(context, [&](Draft& draft) -> Result<void> {
    format::EpochRecord record;
    record.set_primary(local_->name());
    record.set_last_unproven(draft.entry.position().epoch_number());
    record.set_last_failover(inherited->last_failover());
    record.set_moves(inherited->moves());
    draft.put(record_row(std::string(kEpochKey), record.SerializeAsString()));
    return {};
  });
}

std::vector<Peer*> LocalSet::peers() {
  const std::vector<Member*> all = members();
  return {all.begin(), all.end()};
}

void LocalSet::on_change(Peer& store) {
  if (leader_) leader_->update();
  // The progress of a journal concerns only the leader.
  if (!leader_ || !store.is_available() || obstacle_ || !wanted_.empty()) changed_.notify_all();
  if (&store == local_ &&
      std::exchange(was_primary_available_, store.is_available()) != store.is_available())
    changed_.notify_all();
}

void LocalSet::add_roles(GroupStatus& status) const {
  status.epoch = moves_ + 1;
  if (!failovers_.empty()) status.last_failover = failovers_.back();
  status.failover_is_paused = is_failover_paused_;
}

Task<void> LocalSet::pause_failover(const Context& /*context*/, bool is_paused) {
  is_failover_paused_ = is_paused;
  co_return Result<void>();
}

Task<void> LocalSet::pause_target(const Context& /*context*/, const std::string& name,
                                  bool is_paused) {
  GODWIT_CO_TRY(Member* const member, find_target(name));
  member->set_paused(is_paused);
  co_return Result<void>();
}

bool LocalSet::expects_failover() const {
  return members_.size() > 1 && options_.policy.fails_over && !is_failover_paused_ && !obstacle_ &&
         !local_->is_available();
}

Task<std::shared_ptr<Leader>> LocalSet::leader(const Context& context) {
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

Task<void> LocalSet::await_readable(const Context& context) {
  if (!leader_)
    GODWIT_CO_CHECK(co_await changed_.wait_until(context, [this] { return leader_ || obstacle_; }));
  const std::shared_ptr<Leader> leader = leader_;
  // An empty store must not deny the objects of the unreachable stores.
  if (!leader && replica().journal().received().empty()) co_return fail(*obstacle_);
  co_return leader ? co_await leader->wait_for_first_commit(context) : Result<void>();
}

asio::awaitable<void> LocalSet::supervise(Context context) {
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
Task<void> LocalSet::act(const Context& context) {
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await turn_.acquire(context, {}));
  GODWIT_CO_CHECK(check_not_displaced());
  // A store with a later epoch may have the better log, so the group plans as at a start.
  if (!leader_ || (is_superseded_ && local_->is_available())) {
    const Planner plan = [this](auto stores) {
      return plan_opening(policy(), stores, last_epoch_);
    };
    GODWIT_CO_CHECK(co_await succeed(context, Reason::start, plan));
  } else if (local_->is_down_for(options_.failover.detection_window)) {
    if (!policy().fails_over || is_failover_paused_)
      co_return fail(Code::unavailable, "automatic failover is off");
    const WallTime last = failovers_.empty() ? WallTime() : failovers_.back();
    const auto that_day = std::ranges::count_if(failovers_, [last](WallTime each) {
      return each >= std::chrono::floor<std::chrono::days>(last);
    });
    GODWIT_CO_CHECK(check_failover_limits(last, static_cast<std::uint32_t>(that_day)));
    const MoveOptions automatic{.kind = MoveKind::failover, .automatic = true};
    GODWIT_CO_CHECK(co_await fail_over(context, automatic));
    co_return Result<void>();
  } else if (is_superseded_) {
    co_return fail(Code::unavailable, "the primary is unavailable");
  }
  if (wanted_.empty()) co_return Result<void>();
  const MoveOptions quick{.to = wanted_, .patience = options_.failover.detection_window};
  // The present primary serves meanwhile.
  if (find(wanted_).value()->is_available() && local_->is_available())
    std::ignore = co_await switch_over(context, quick, Reason::renewal);
  co_return Result<void>();
}

Task<MoveReport> LocalSet::move_primary(const Context& context, const MoveOptions& options) {
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await turn_.acquire(context, {}));
  if (members_.size() == 1) co_return fail(Code::precondition_failed, "the group has no target");
  GODWIT_CO_CHECK(check_not_displaced());
  if (!options.to.empty()) {
    GODWIT_CO_TRY(const Member* const target, find(options.to));
    if (target->options().is_read_replica || (target == local_ && leader_))
      co_return fail(Code::invalid_argument, fmt::format("'{}' cannot take over", options.to));
  }
  if (options.kind == MoveKind::failover) co_return co_await fail_over(context, options);
  co_return co_await switch_over(context, options, Reason::switchover);
}

Task<MoveReport> LocalSet::switch_over(const Context& context, const MoveOptions& options,
                                       Reason reason) {
  const std::string former = local_->name();
  GODWIT_CO_TRY(const Peer* const target, co_await prepare_switchover(context, options));
  const MoveReport report{former, target->name(), moves_ + 2, MoveKind::switchover,
                          options.automatic};
  if (options.dry_run) co_return report;

  is_moving_ = true;
  const Result<void> ready = co_await drain_into(context.with_timeout(options.patience), *target);
  Result<Succession> moved = ready ? Result<Succession>() : fail(ready.error());
  if (ready) {
    const format::EpochRecord& record = leader_->record();
    Succession plan{report.to, report.to, former, /*is_proven=*/true,
                    Names(record.members().begin(), record.members().end())};
    const bool was_member = std::erase(plan.members, report.to) > 0;
    if (policy().has_members() && (was_member || policy().mode == Mode::sync))
      plan.members.push_back(former);
    moved = co_await succeed(context, reason, [&plan](auto) { return plan; });
  }
  is_moving_ = false;
  changed_.notify_all();
  GODWIT_CO_CHECK(moved);
  if (reason == Reason::switchover && observers_.on_move) observers_.on_move(report);
  co_return report;
}

Task<MoveReport> LocalSet::fail_over(const Context& context, const MoveOptions& options) {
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
  MoveReport report{leader ? lost.name : local_->name(), plan.wanted, moves_ + 2,
                    MoveKind::failover, options.automatic};
  if (!plan.is_proven)
    report.lacking = lost.commit.index - std::min(complete.index, lost.commit.index);
  report.exact = plan.is_proven;
  if (options.dry_run) co_return report;
  GODWIT_CO_TRY(plan, co_await succeed(context, Reason::failover, planner));
  report.epoch = moves_ + 1;
  failovers_.push_back(world_.wall_now());
  if (!wanted_.empty()) {
    const MoveOptions patient{.to = wanted_, .patience = options.patience};
    std::ignore = co_await switch_over(context, patient, Reason::renewal);
  }
  report.to = local_->name();
  if (observers_.on_move) observers_.on_move(report);
  co_return report;
}

Task<std::vector<Candidate>> LocalSet::gather(const Context& context, const Leader* leader) {
  std::vector<Candidate> stores;
  for (Member& member : members_) {
    if (member.options().is_read_replica) continue;
    std::optional<LogState> log;
    if (member.is_available()) {
      GODWIT_CO_TRY(log, co_await member.describe(context));
      // A store that was behind has not seen all moves.
      if (log->record) moves_ = std::max(moves_, log->record->moves());
    }
    Candidate& store = stores.emplace_back(candidate_of(member, log));
    store.is_recent = leader != nullptr && leader->is_recent(member, options_.failover.max_lag);
  }
  co_return stores;
}

/// Ends the present epoch, and begins the next as `planner` decides. After an error, the group may
/// have no leader.
Task<Succession> LocalSet::succeed(const Context& context, Reason reason, Planner planner) {
  const std::shared_ptr<Leader> leader = leader_;
  co_await end_epoch();
  obstacle_ = leader ? std::nullopt : obstacle_;
  const auto flush = [&](Member& member) -> asio::awaitable<void> {
    const Context limited = context.with_timeout(member.options().check_timeout);
    co_await member.follower().stop();
    if (!co_await member.replica()->journal().flush(limited)) member.check_soon();
  };
  TaskGroup flushes(world_.executor());
  for (Member& member : members_) {
    const bool is_lost = reason == Reason::failover && leader && &member == local_;
    if (member.is_available() && !is_lost) flushes.spawn(flush(member));
  }
  co_await flushes.join();
  changed_.notify_all();

  GODWIT_CO_TRY(const auto stores, co_await gather(context, leader.get()));
  for (const Candidate& store : stores) {
    if (store.is_reached && store.complete > replica().journal().complete())
      local_ = find(store.name).value();
  }
  GODWIT_CO_TRY(Succession plan, planner(stores));
  plan.is_failover |= reason == Reason::start && plan.wanted != plan.former;
  const std::uint32_t moves = moves_ + (plan.is_failover || reason == Reason::switchover ? 1 : 0);
  GODWIT_CO_TRY(const Epoch epoch, co_await promise_epoch(context, plan));
  GODWIT_CO_CHECK(co_await begin_epoch(context, epoch, plan, moves));
  last_epoch_ = {epoch, plan.successor};
  moves_ = moves;
  wanted_ = plan.wanted == plan.successor ? "" : plan.wanted;
  co_return plan;
}

/// Returns the next epoch, after a promise from each reachable store.
Task<Epoch> LocalSet::promise_epoch(const Context& context, const Succession& plan) {
  Epoch epoch{last_epoch_ ? last_epoch_->epoch.number + 1 : 1, world_.random()};
  std::vector<Member*> reached;
  for (Member& member : members_) {
    if (member.replica() != nullptr)
      epoch.number = std::max(epoch.number, member.follower().promised().number + 1);
    const bool is_lost = plan.is_former_lost && member.name() == plan.former;
    if (member.name() == plan.successor ||
        (member.is_available() && !is_lost && !member.options().is_read_replica))
      reached.push_back(&member);
  }
  const auto promise = [&](std::size_t i) -> Task<void> {
    const Context limited = context.with_timeout(reached[i]->options().check_timeout);
    const Result<LogState> log = co_await reached[i]->target().promise(limited, epoch);
    if (!log) reached[i]->check_soon();
    GODWIT_CO_CHECK(log);
    GODWIT_ASSERT(log->promised == epoch);
    co_return Result<void>();
  };
  GODWIT_CO_CHECK(co_await for_each_index(world_, reached.size(), reached.size(), promise));
  co_return epoch;
}

}  // namespace godwit::log
