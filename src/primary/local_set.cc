#include "primary/local_set.h"

#include <fmt/core.h>

#include "coordination/group_file.h"
#include "replica/decide/attributes.h"
#include "replica/decide/decide.h"
#include "world/for_each.h"

namespace godwit::log {
namespace {

using namespace std::chrono_literals;

constexpr Duration kFailoverPatience = 20s;
constexpr Duration kActionPause = 500ms;
const RowKey kStateKey{format::RECORD, std::string(kStateRecord)};

/// Sets the fields of `report` about the writes that `plan` loses. `leader` may be null.
void describe_loss(const Succession& plan, const Leader* leader, const Peer& successor,
                   const IncidentLog& moves, MoveReport& report) {
  report.exact = plan.is_proven;
  report.at_risk.clear();
  if (plan.is_proven) report.lacking = 0;
  if (plan.is_proven || leader == nullptr) return;
  report.recovery_point = recovery_point_of(successor, moves);
  for (const Feed& feed : leader->feeds()) {
    auto writes = &feed.target() == &successor ? FeedReport(feed).lacking_writes() : std::nullopt;
    if (!writes || writes->empty()) continue;
    report.at_risk = *std::move(writes);
    report.lacking = report.at_risk.size();
    report.exact = true;
  }
}

/// Adds the objects whose rows `successor` has applied without their bodies, such as another
/// program's writes at the primary `lost`.
Task<void> add_missing_bodies(const Context& context, const Member& lost, const Member& successor,
                              MoveReport& report) {
  if (successor.is_filling()) co_return Result<void>();
  Catalog& catalog = successor.replica()->catalog();
  GODWIT_CO_TRY(const std::vector<format::Location> bodies, co_await catalog.pending(context));
  std::set<std::string> listed;
  for (const WriteAtRisk& write : report.at_risk) listed.insert(write.key);
  for (const format::Location& body : bodies) {
    if (!body.is_missing() || body.role() != format::Location::CURRENT) continue;
    GODWIT_CO_TRY(const OptionalRow row, co_await catalog.find(context, {.key = body.key()}));
    if (!row || listed.contains(body.key())) continue;
    report.at_risk.push_back({body.key(), version_of(*row, lost.options().replica.region)});
    ++report.lacking;
  }
  co_return Result<void>();
}

/// Adds the first error of `stores` to the error of `plan`, if any.
Result<Succession> with_fault(Result<Succession> plan, const std::list<Member>& stores) {
  const auto failed = std::ranges::find_if(stores, &Member::fault);
  if (plan || failed == stores.end()) return plan;
  const Error& error = plan.error();
  return fail(Error(error.code(), fmt::format("{}: '{}': {}", error.message(), failed->name(),
                                              failed->fault()->message()))
                  .with(error.outcome())
                  .with_hint(error.hint()));
}

}  // namespace

Task<void> LocalSet::start(const Context& context) {
  for (Member& member : members_) {
    GODWIT_CO_TRY(const auto last, co_await member.read_last_epoch());
    if (last && (!last_epoch_ || last->epoch > last_epoch_->epoch)) last_epoch_ = last;
  }
  GODWIT_CO_CHECK(co_await open_members(context));
  state_.primary = local_->name();
  saved_state_ = encode_group_state(state_);
  GODWIT_CO_CHECK(co_await load_latest_state(context));
  Result<void> acted = co_await act(context);
  if (members_.size() == 1) GODWIT_CO_CHECK(acted);
  if (!acted) obstacle_ = std::move(acted).error();
  loops_.spawn(supervise(background_));
  loops_.spawn(keep_state(background_));
  // A short job should see the writes of the earlier jobs, whichever stores those have reached.
  if (const std::shared_ptr<Leader> leader = leader_)
    std::ignore = co_await leader->wait_for_replay(context.with_timeout(kReplayPatience));
  co_return context.check();
}

Task<void> LocalSet::lead_alone(const Context& context) {
  GODWIT_CO_TRY(const auto inherited, co_await read_record(context, replica()));
  // A new `data_dir`, as after `godwit recover`, knows of no other store that has the missing
  // bodies.
  const bool is_survivor = !last_epoch_ || last_epoch_->primary == local_->name();
  if (is_survivor && replica().journal().unapplied() > 0) {
    const Succession forced{
        .successor = local_->name(), .wanted = local_->name(), .former = "", .is_failover = true};
    const std::uint32_t moves = inherited ? inherited->moves() : 0;
    GODWIT_CO_TRY(const Epoch epoch, co_await promise_epoch(context, forced, moves));
    GODWIT_CO_CHECK(co_await begin_epoch(context, epoch, forced, moves, {}));
  } else {
    GODWIT_CO_CHECK(co_await lead(context, *local_, {}, std::nullopt));
  }
  resume_primary();
  if (!inherited) co_return Result<void>();
  moves_ = inherited->moves();
  // The store has been in a group, whose other stores may have later writes.
  co_return co_await replica().sequencer().submit(context, [&](Draft& draft) -> Result<void> {
    format::EpochRecord record;
    record.set_primary(local_->name());
    record.set_last_unproven(draft.entry.position().epoch_number());
    record.set_last_failover(
        std::max(inherited->last_failover(), leader_->record().last_failover()));
    record.set_last_loss(inherited->last_loss());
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

// The state that outlasts a process.

void LocalSet::add_roles(GroupStatus& status) const {
  status.epoch = moves_ + 1;
  describe_state(state_, status);
}

/// Reads every catalog of the latest epoch, even if its store is unreachable. A paused target does
/// not learn of its pause, and must not replace an unreachable primary.
Task<void> LocalSet::load_latest_state(const Context& context) {
  const RowKey epoch_key{format::RECORD, std::string(kEpochKey)};
  std::map<Epoch, std::vector<Member*>> by_epoch;
  for (Member& member : members_) {
    GODWIT_CO_TRY(const OptionalRow row, co_await member.find_cached(context, epoch_key));
    by_epoch[row ? from_message(row->changed_at()).epoch : Epoch()].push_back(&member);
  }
  for (Member* const member : by_epoch.rbegin()->second)
    GODWIT_CO_CHECK(co_await load_state(context, *member));
  co_return Result<void>();
}

/// Takes the state in the catalog of `from` if that state is the later one.
Task<void> LocalSet::load_state(const Context& context, Member& from) {
  GODWIT_CO_TRY(const OptionalRow row, co_await from.find_cached(context, kStateKey));
  if (!row) co_return Result<void>();
  GODWIT_CO_TRY(GroupState saved, decode_group_state(row->value()));
  if (saved.changes > state_.changes) std::swap(saved, state_);
  merge_incidents(state_.incidents, saved.incidents);
  saved_state_ = row->value();
  for (Member& member : members_) {
    member.set_paused(state_.member(member.name()).is_paused && members_.size() > 1);
  }
  co_return Result<void>();
}

/// Only a target can be paused.
void LocalSet::resume_primary() {
  if (!state_.member(local_->name()).is_paused) return;
  local_->set_paused(state_.edit(local_->name()).is_paused = false);
  ++state_.changes;
}

/// Does not wait for the commit, which a pause may be about to make possible.
Task<void> LocalSet::save_state(const Context& context) {
  const std::string state = encode_group_state(state_);
  if (state == saved_state_ || !leader_ || is_moving_ || !replica().sequencer().admit())
    co_return Result<void>();  // `keep_state` tries again.
  GODWIT_CO_CHECK(co_await replica().sequencer().submit(context, [&state](Draft& draft) {
    draft.entry.set_bucket(".");
    draft.put(record_row(kStateKey.key, state));
    return Result<void>();
  }));
  saved_state_ = state;
  co_return Result<void>();
}

/// Records the incidents, and fails back.
asio::awaitable<void> LocalSet::keep_state(Context context) {
  while (co_await context.sleep(until_next(world_, 1s))) {
    merge_incidents(state_.incidents, observe_incidents(state_.incidents, {leader_ != nullptr}));
    failures_.report({"record the group's state", ""}, co_await save_state(context));
    if (!leader_ || due_switchover(state_, "").empty()) continue;
    const MoveOptions failback{.to = home_, .automatic = true, .patience = 4s};
    const Result<MoveReport> moved = co_await move_primary(context, failback);
    failures_.report({"switch over", home_}, moved);
    switchover_due_ = moved ? kNoDeadline : world_.mono_now() + 1min;
  }
}

/// Returns the state that the first entry after `move` records.
GroupState LocalSet::state_after(const MoveOptions& move, const Succession& plan,
                                 const GroupStatus& before) {
  MoveReport report{plan.former.empty() ? local_->name() : plan.former, plan.wanted, moves_ + 2,
                    move.kind, move.automatic};
  report.exact = plan.is_proven;
  if (!report.exact)
    report.recovery_point = recovery_point_of(*find(plan.successor).value(), state_.incidents);
  GroupState state = state_;
  state.primary = report.from;
  state.count_move(move, world_.wall_now());
  state.edit(plan.wanted).is_displaced = false;
  ++state.changes;
  const IncidentWatch::Move facts{move, report, report.exact, !find(report.from)};
  merge_incidents(state.incidents, {{incidents_.describe(state.incidents, before, facts)}});
  return state;
}

Task<void> LocalSet::pause_failover(const Context& context, bool is_paused) {
  state_.failover_is_paused = is_paused;
  ++state_.changes;
  co_return co_await save_state(context);
}

Task<void> LocalSet::pause_target(const Context& context, const std::string& name, bool is_paused) {
  // Without a leader, the paused store may be the only one that is open.
  GODWIT_CO_TRY(Member* const member, is_paused || leader_ ? find_target(name) : find(name));
  member->set_paused(state_.edit(name).is_paused = is_paused);
  ++state_.changes;
  co_return co_await save_state(context);
}

// Changes of the stores.

Task<void> LocalSet::add(const Context& context, const Setup& store) {
  const std::string& name = store.options.replica.store;
  // A store of that name that has left may still use the catalog.
  GODWIT_CO_CHECK(co_await changed_.wait_until(context, [&] {
    return std::ranges::none_of(former_members_, [&name](const Member& member) {
      return member.name() == name && member.is_open();
    });
  }));
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await turn_.acquire(context, {}));
  if (find(name))
    co_return fail(Code::invalid_argument, fmt::format("'{}' is already in the group", name));
  const bool was_alone = replica().is_alone() || (leader_ && leader_->is_alone());
  if (was_alone && leader_) {
    const Result<void> held = co_await leader_->hold_writes(context);
    if (!held) leader_->release_writes();
    GODWIT_CO_CHECK(held);
  }
  Member& member = members_.emplace_back(
      world_, *this, Replica::Resources{store.store, store.database, failures_}, store.options);
  member.has_seat = false;
  // The catalog of an earlier store of that name says nothing about this one.
  member.close_soon(Member::Sequel::refill);
  loops_.spawn(member.run(background_));
  // The first target changes how the primary treats deletes and missing bodies.
  if (was_alone) co_await reopen(context, {local_});
  update_targets();
  co_return Result<void>();
}

bool LocalSet::keep(const std::string& name) {
  const Result<Member*> member = find(name);
  if (!member || !std::exchange((*member)->is_leaving, false)) return false;
  update_targets();
  return true;
}

Result<void> LocalSet::retire(const std::string& name) {
  GODWIT_TRY(Member* const member, find_target(name));
  const auto remaining = std::ranges::count_if(members_, [&](const Member& each) {
    return &each != member && &each != local_ && !each.is_leaving &&
           !each.options().is_read_replica;
  });
  if (policy().mode == Mode::semi_sync && std::cmp_less(remaining, policy().min_sync_replicas)) {
    return fail(
        Error(Code::invalid_argument, fmt::format("min_sync_replicas is {}, but {} targets would "
                                                  "be left to acknowledge",
                                                  policy().min_sync_replicas, remaining))
            .with_hint("add another target first, or use `godwit targets replace`"));
  }
  member->is_leaving = true;
  update_targets();
  return {};
}

Task<void> LocalSet::remove(const Context& context, const std::string& name) {
  GODWIT_CO_CHECK(retire(name));
  if (co_await changed_.wait_until(context.with_timeout(10s), [&] { return !find(name); }))
    co_return Result<void>();
  keep(name);
  co_return fail(Code::precondition_failed,
                 fmt::format("the other targets do not satisfy the mode without '{}'", name));
}

Task<void> LocalSet::set_seat(const Context& context, const std::string& store, bool has_seat) {
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await turn_.acquire(context, {}));
  GODWIT_CO_TRY(Member* const member, find(store));
  member->has_seat = has_seat;
  log_seat(failures_, *member, has_seat);
  drop_unseated();
  co_return Result<void>();
}

/// REQUIRES: the caller has the turn.
void LocalSet::drop_unseated() {
  for (auto next = members_.begin(); next != members_.end();) {
    const auto member = next++;
    if (member->has_seat || !member->is_leaving) continue;
    if (wanted_ == member->name()) wanted_.clear();
    state_.edit(member->name()).is_paused = false;
    former_members_.splice(former_members_.end(), members_, member);
    update_targets();
    member->close_soon(Member::Sequel::leave);
  }
  changed_.notify_all();
}

/// Ends the epoch, and opens `stores` again. REQUIRES: the caller has the turn.
asio::awaitable<void> LocalSet::reopen(const Context& context, std::vector<Member*> stores) {
  co_await end_epoch();
  failed_leader_.reset();
  obstacle_.reset();
  for (Member* const store : stores) store->close_soon(Member::Sequel::reopen);
  // `act` then begins the next epoch, or says which store is missing.
  std::ignore = co_await changed_.wait_until(
      context, [&stores] { return std::ranges::none_of(stores, &Member::is_opening); });
  changed_.notify_all();
}

/// Opens the stores again if another process has displaced this one, and has since closed them.
Task<void> LocalSet::reclaim(const Context& context) {
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await turn_.acquire(context, {}));
  if (check_not_displaced(members_) || world_.mono_now() < next_reclaim_) co_return Result<void>();
  next_reclaim_ = world_.mono_now() + 1s;
  for (const Member& member : members_) {
    const Context limited = context.with_timeout(member.options().check_timeout);
    if (member.is_displaced()) {
      if (co_await member.replica()->is_free(limited) != true) co_return context.check();
    }
  }
  world_.mark("a displaced process opens the stores again");
  co_await reopen(context, members());
  co_return context.check();
}

// Clients.

bool LocalSet::expects_failover() const {
  return members_.size() > 1 && options_.policy.fails_over && !state_.failover_is_paused &&
         !obstacle_ && !local_->is_available();
}

Task<std::shared_ptr<Leader>> LocalSet::leader(const Context& context) {
  const auto is_settled = [this] { return !is_moving_ && (leader_ || obstacle_); };
  Result<void> waited;
  if (!check_not_displaced(members_)) waited = co_await reclaim(context);
  if (waited && expects_failover()) {
    std::ignore = co_await changed_.wait_until(context.with_timeout(kFailoverPatience),
                                               [this] { return !expects_failover(); });
  }
  if (waited && !is_settled()) waited = co_await changed_.wait_until(context, is_settled);
  if (waited && leader_) co_return leader_;
  co_return fail(Error(waited ? *obstacle_ : waited.error()).with(Outcome::not_applied));
}

Task<void> LocalSet::await_readable(const Context& context) {
  if (local_->is_displaced()) GODWIT_CO_CHECK(co_await reclaim(context));
  if (!leader_)
    GODWIT_CO_CHECK(co_await changed_.wait_until(context, [this] { return leader_ || obstacle_; }));
  const std::shared_ptr<Leader> leader = leader_;
  // An empty or paused store must not deny the writes of the unreachable stores.
  if (!leader && (replica().journal().received().empty() || local_->is_paused()))
    co_return fail(*obstacle_);
  if (!leader || leader->has_committed()) co_return Result<void>();
  co_return co_await leader->wait_for_first_commit(context);
}

// Epochs.

asio::awaitable<void> LocalSet::supervise(Context context) {
  while (context.check()) {
    const Result<void> acted = co_await act(context);
    set_obstacle(acted);
    failures_.record({"choose a primary", ""}, acted);
    if (!acted || !wanted_.empty()) {
      std::ignore = co_await context.sleep(kActionPause);
    } else if (leader_ && !is_superseded_) {
      std::ignore = co_await changed_.wait(context);
    }
  }
}

/// Returns the leader, or else the one whose failover is unfinished, or null.
std::shared_ptr<Leader> LocalSet::last_leader() const {
  if (leader_) return leader_;
  return failed_leader_ && !failed_leader_->primary().is_available() ? failed_leader_ : nullptr;
}

/// Begins an epoch if the group needs one. Returns the obstacle, if any.
Task<void> LocalSet::act(const Context& context) {
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await turn_.acquire(context, {}));
  if (members_.size() == 1 && leader_) co_return Result<void>();
  GODWIT_CO_CHECK(check_not_displaced(members_));
  if (members_.size() == 1) {
    if (local_->is_open()) co_return co_await lead_alone(context);
    co_return fail(Code::unavailable, "the store is not open");
  }
  const MoveOptions automatic{.kind = MoveKind::failover, .automatic = true};
  const std::shared_ptr<Leader> last = last_leader();
  // A store with a later epoch may have the better log, so the group plans as at a start.
  if (!last || (leader_ && is_superseded_ && local_->is_available())) {
    const Planner plan = [this](auto stores) {
      return plan_opening(policy(), stores, last_epoch_);
    };
    GODWIT_CO_CHECK(co_await succeed(context, Reason::start, plan, automatic));
  } else if (last->primary().is_down_for(options_.failover.detection_window)) {
    if (!policy().fails_over || state_.failover_is_paused)
      co_return fail(Code::unavailable, "automatic failover is off");
    GODWIT_CO_CHECK(check_failover_limits(options_.failover, state_.failovers, world_.wall_now()));
    GODWIT_CO_CHECK(co_await fail_over(context, automatic));
    co_return Result<void>();
  } else if (!leader_ || is_superseded_) {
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
  GODWIT_CO_CHECK(check_not_displaced(members_));
  if (leader_ && cancels_failback(options_.failover, state_, local_->name(), options)) {
    const MoveReport stay{options.to, options.to, moves_ + 1};
    if (options.dry_run) co_return stay;
    for (MemberState& member : state_.members) member.is_displaced = false;
    ++state_.changes;
    GODWIT_CO_CHECK(co_await save_state(context));
    co_return stay;
  }
  if (!options.to.empty()) {
    GODWIT_CO_TRY(const Member* const target, find(options.to));
    if (target->options().is_read_replica || (target == local_ && leader_))
      co_return fail(Code::invalid_argument, fmt::format("'{}' cannot take over", options.to));
  }
  if (options.kind == MoveKind::failover) co_return co_await fail_over(context, options);
  GODWIT_CO_TRY(MoveReport report, co_await switch_over(context, options, Reason::switchover));
  // After a failback, the caller should see the writes that the failover has set aside.
  if (const std::shared_ptr<Leader> leader = leader_;
      leader && !options.dry_run && !options.automatic)
    std::ignore = co_await leader->wait_for_replay(context.with_timeout(kReplayPatience));
  co_return report;
}

Task<MoveReport> LocalSet::switch_over(const Context& context, const MoveOptions& options,
                                       Reason reason) {
  const std::string former = local_->name();
  GODWIT_CO_TRY(const Peer* const target, co_await prepare_switchover(context, options));
  const MoveReport report{former, target->name(), moves_ + 2, MoveKind::switchover,
                          options.automatic};
  if (options.dry_run) co_return report;
  GODWIT_CO_CHECK(co_await ask_to_move(context, report.to, options));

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
    moved = co_await succeed(context, reason, [&plan](auto) { return plan; }, options);
  }
  is_moving_ = false;
  changed_.notify_all();
  GODWIT_CO_CHECK(moved);
  if (reason == Reason::switchover && observers_.on_move) observers_.on_move(report);
  co_return report;
}

Task<MoveReport> LocalSet::fail_over(const Context& context, const MoveOptions& options) {
  const std::shared_ptr<void> held = co_await drain_briefly(context, leader_, options);
  // Without a leader, an operator can confirm any reachable store.
  const std::shared_ptr<Leader> leader = last_leader();
  LostPrimary lost = leader ? leader->as_lost() : LostPrimary();
  const Planner planner = [&](auto stores) {
    if (leader) lost = leader->as_lost();
    return plan_failover(policy(), stores, lost, !options.automatic, options.to);
  };
  GODWIT_CO_TRY(const auto stores, co_await gather(context, leader.get()));
  GODWIT_CO_TRY(Succession plan, planner(stores));
  const Position complete = std::ranges::find(stores, plan.successor, &Candidate::name)->complete;
  MoveReport report{leader ? lost.name : local_->name(), plan.wanted, moves_ + 2,
                    MoveKind::failover, options.automatic};
  if (!options.dry_run) GODWIT_CO_CHECK(co_await ask_to_move(context, plan.successor, options));
  report.lacking = lost.commit.index - std::min(complete.index, lost.commit.index);
  report.write_pause = plan.is_loss ? policy().write_pause() : Duration();
  const Member& successor = *find(plan.successor).value();
  describe_loss(plan, leader_.get(), successor, state_.incidents, report);
  if (report.exact) {
    const Context brief = context.with_timeout(1s);  // The list must not delay the failover.
    report.exact = (co_await add_missing_bodies(brief, *local_, successor, report)).has_value();
  }
  if (options.dry_run) co_return report;
  const Succession expected = plan;
  GODWIT_CO_TRY(plan, co_await succeed(context, Reason::failover, planner, options));
  report.epoch = moves_ + 1;
  report.write_pause = plan.is_loss ? policy().write_pause() : Duration();
  if (plan.is_proven != expected.is_proven || plan.successor != expected.successor)
    describe_loss(plan, nullptr, *local_, state_.incidents, report);
  if (!wanted_.empty()) {
    const MoveOptions patient{.to = wanted_, .patience = options.patience};
    std::ignore = co_await switch_over(context, patient, Reason::renewal);
  }
  report.to = local_->name();
  if (observers_.on_move) observers_.on_move(report);
  co_return report;
}

Task<std::vector<Candidate>> LocalSet::gather(const Context& context, Leader* leader) {
  members_.sort([this](const Member& one, const Member& other) {
    const auto rank = [this](const Member& member) {
      // Once the group has had a primary, the configured one is a target like any other.
      const bool is_first = member.name() == home_;
      return std::tuple(member.is_leaving, !is_first || last_epoch_, member.options().priority,
                        !is_first);
    };
    return rank(one) < rank(other);
  });
  std::vector<Candidate> stores;
  for (Member& member : members_) {
    if (member.options().is_read_replica || !member.has_seat) continue;
    std::optional<LogState> log;
    if (member.is_available()) {
      GODWIT_CO_TRY(log, co_await member.describe(context));
      // A store that was behind has not seen all moves.
      if (log->record) moves_ = std::max(moves_, log->record->moves());
    }
    Candidate& store = stores.emplace_back(candidate_of(member, log));
    store.is_recent =
        leader != nullptr && leader->roster().is_recent(member, options_.failover.max_lag);
  }
  co_return stores;
}

/// Ends the present epoch, and begins the next as `planner` decides. `move` describes any change of
/// the primary. After an error, the group may have no leader.
Task<Succession> LocalSet::succeed(const Context& context, Reason reason, Planner planner,
                                   const MoveOptions& move) {
  const GroupStatus before =
      observers_.status ? observers_.status() : GroupStatus{.at = world_.wall_now()};
  const std::shared_ptr<Leader> leader = last_leader();
  if (leader_) obstacle_.reset();
  co_await end_epoch();
  failed_leader_ = reason == Reason::failover ? leader : nullptr;
  const auto flush = [&](Member& member) -> asio::awaitable<void> {
    const Context limited = context.with_timeout(member.options().check_timeout);
    co_await member.follower().stop();
    if (!co_await member.replica()->journal().flush(limited)) member.check_soon();
  };
  TaskGroup flushes(world_.executor());
  for (Member& member : members_) {
    const bool is_lost = reason == Reason::failover && leader && &member == &leader->primary();
    if (member.is_available() && !is_lost) flushes.spawn(flush(member));
  }
  co_await flushes.join();
  changed_.notify_all();

  GODWIT_CO_TRY(const auto stores, co_await gather(context, leader.get()));
  for (const Candidate& store : stores) {
    if (store.is_reached && store.complete > replica().journal().complete())
      local_ = find(store.name).value();
  }
  GODWIT_CO_TRY(Succession plan, with_fault(planner(stores), members_));
  const bool fails_over_at_start = reason == Reason::start && plan.wanted != plan.former;
  if (fails_over_at_start && options_.may_move)
    GODWIT_CO_CHECK(co_await options_.may_move(context, plan.former, plan.wanted, move));
  plan.is_failover |= fails_over_at_start;
  const std::uint32_t moves = moves_ + (plan.is_failover || reason == Reason::switchover ? 1 : 0);
  GODWIT_CO_TRY(const Epoch epoch, co_await promise_epoch(context, plan, moves));
  GODWIT_CO_CHECK(co_await load_state(context, *find(plan.successor).value()));
  std::vector<format::Row> records;
  if (moves > moves_)
    records = {record_row(kStateKey.key, encode_group_state(state_after(move, plan, before)))};
  failed_leader_.reset();  // From here on, a log may outrank what that leader knows.
  GODWIT_CO_CHECK(co_await begin_epoch(context, epoch, plan, moves, {}, std::move(records)));
  last_epoch_ = {epoch, plan.successor};
  moves_ = moves;
  wanted_ = plan.wanted == plan.successor ? "" : plan.wanted;
  failures_.report({"read the group's state", ""}, co_await load_state(context, *local_));
  resume_primary();
  co_return plan;
}

/// Returns the next epoch, after a promise from each reachable store.
Task<Epoch> LocalSet::promise_epoch(const Context& context, const Succession& plan,
                                    std::uint32_t moves) {
  Epoch epoch{(moves + 1) * kEpochsPerPrimary, world_.random()};
  if (last_epoch_) epoch.number = std::max(epoch.number, last_epoch_->epoch.number + 1);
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
