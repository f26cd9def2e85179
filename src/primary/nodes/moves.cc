#include "primary/nodes/moves.h"

#include <fmt/core.h>

#include "primary/serving/status.h"

namespace godwit::log {

using namespace std::chrono_literals;

namespace {

Error vetoed() {
  return {Code::unavailable,
          "the primary was stopped, and the targets may lack acknowledged writes"};
}

}  // namespace

Task<void> NodeSet::Moves::act() {
  if (set_.duty_ != Duty::following && set_.duty_epoch_ != from_.epoch) co_await resign();
  update_members();
  Member& front = set_.front();
  GODWIT_CO_CHECK(check_not_displaced(set_.members_));
  if (set_.has_primary() && set_.duty_ == Duty::following) {
    set_.duty_ = Duty::preparing;
    set_.duty_epoch_ = from_.epoch;
    front.set_check_interval(set_.options_.failover.check_interval);
  }
  const bool is_lost =
      set_.has_primary()
          ? front.is_down_for(set_.options_.failover.detection_window)
          : std::ranges::any_of(set_.members_, &Member::has_seat) && set_.lease_.is_primary_lost();
  if (is_lost) {
    GODWIT_CO_CHECK(check_automatic_failover());
    const MoveOptions automatic{.kind = MoveKind::failover, .automatic = true};
    const Result<MoveReport> moved = co_await fail_over(automatic);
    // An attempt that comes too early, or just too late, is no obstacle.
    const Duration patience = 3 * set_.lease_.patience();
    const bool has_lasted =
        set_.has_primary() ? front.is_down_for(patience) : set_.lease_.silence() > patience;
    if (moved || (moved.error().retry() == Retry::later && !has_lasted)) co_return Result<void>();
    co_return fail(moved.error());
  }
  if (!set_.has_primary() || !front.is_available() || set_.has_stopped_) co_return Result<void>();
  if (!set_.leader_ || set_.is_superseded_) {
    const Result<void> begun = co_await take_up();
    if (!begun && !from_.successor.empty()) GODWIT_CO_CHECK(co_await consider_offer());
    co_return begun;
  }
  if (is_cut_off() && check_automatic_failover()) {
    set_.world_.mark("a primary that most nodes cannot call steps down");
    const MoveOptions automatic{.kind = MoveKind::failover, .automatic = true};
    if (co_await fail_over(automatic)) co_return Result<void>();
  }
  if (set_.is_draining_) {
    co_await set_veto();
  } else {
    co_await lift_veto();
  }
  if (from_.successor.empty()) co_return co_await return_role();
  co_return co_await consider_offer();
}

/// Returns true if most other nodes, and at least two, have responded for a lease period although
/// they cannot call the primary. Their clients then have no service, and no node misses a
/// heartbeat.
bool NodeSet::Moves::is_cut_off() {
  const auto seats = std::ranges::count_if(set_.others_, &RemoteNode::has_seat);
  const auto callers = std::ranges::count_if(set_.others_, [this](const RemoteNode& other) {
    return other.has_seat && other.is_responsive() &&
           has_name(other.contact().heartbeat.unreachable, from_.primary);
  });
  const MonoTime now = set_.world_.mono_now();
  const bool is_majority = callers >= 2 && 2 * callers > seats;
  set_.cut_off_since_ = is_majority ? std::min(set_.cut_off_since_, now) : kNoDeadline;
  return is_majority &&
         now - std::max(set_.cut_off_since_, set_.roles_.since()) > set_.lease_.patience();
}

/// Makes `local` the primary, or else a working store, and closes the stores that have left.
void NodeSet::Moves::update_members() {
  const auto rank = [this](const Member& store) {
    return std::tuple(store.replica() != nullptr, store.name() == set_.state().primary,
                      !store.is_leaving, store.is_readable(), !store.is_filling(),
                      !store.options().is_read_replica, &store == set_.local_);
  };
  Member& best = *std::ranges::max_element(set_.members_, {}, rank);
  if (!set_.leader_ && std::exchange(set_.local_, &best) != &best) {
    set_.reads_.set_store(best);
    if (set_.observers_.on_epoch) set_.observers_.on_epoch();
  }
  for (auto next = set_.members_.begin(); next != set_.members_.end();) {
    const auto member = next++;
    if (member->has_seat || !member->is_leaving || &*member == set_.local_) continue;
    set_.former_members_.splice(set_.former_members_.end(), set_.members_, member);
    set_.update_targets();
    member->close_soon(Member::Sequel::leave);
  }
}

asio::awaitable<void> NodeSet::Moves::resign() {
  set_.duty_ = Duty::resigning;
  co_await set_.end_epoch();
  for (Member& member : set_.members_) member.set_check_interval(std::nullopt);
  set_.candidacy_.reset();
  set_.duty_ = Duty::following;
  if (set_.observers_.on_epoch) set_.observers_.on_epoch();
  set_.changed_.notify_all();
}

// Beginning an epoch.

/// Returns the stores that may take over, by priority. A store that fails counts as unreached.
asio::awaitable<std::vector<Candidate>> NodeSet::Moves::ask_all(
    std::function<Task<LogState>(const Context&, Peer&)> ask) {
  std::map<std::string, Candidate> answers;
  const auto call = [&](Peer& store) -> asio::awaitable<void> {
    std::optional<LogState> log;
    if (store.is_available()) {
      const Context limited = context().with_timeout(store.options().check_timeout);
      Result<LogState> answer = co_await ask(limited, store);
      answer ? void(log = *std::move(answer)) : store.check_soon();
    }
    answers[store.name()] = candidate_of(store, log);
  };
  TaskGroup calls(set_.world_.executor());
  Names order = set_.config_.stores;
  for (Peer* const store : set_.peers()) {
    // Without a shared coordinator, this node may have missed that a store has got its seat.
    if (store->options().is_read_replica || (!store->has_seat && set_.roles_.is_shared())) continue;
    if (store->is_leaving) order.push_back(store->name());
    calls.spawn(call(*store));
  }
  co_await calls.join();
  std::vector<Candidate> stores;
  for (const std::string& name : order) {
    if (answers.contains(name)) stores.push_back(answers.at(name));
  }
  co_return stores;
}

/// A repeated attempt keeps its epoch, and so costs the stores no write.
Task<std::vector<Candidate>> NodeSet::Moves::collect_promises() {
  std::uint64_t taken = std::max(set_.state().log_epoch, from_.epoch * kEpochsPerPrimary);
  for (bool is_refused = false;;) {
    if (!set_.candidacy_ || set_.candidacy_->number <= taken)
      set_.candidacy_ = {taken + 1, set_.world_.random()};
    const Epoch epoch = *set_.candidacy_;
    const auto promise = [&](const Context& limited, Peer& store) -> Task<LogState> {
      GODWIT_CO_TRY(LogState log, co_await store.target().promise(limited, epoch));
      is_refused |= log.promised != epoch;
      if (log.promised != epoch) taken = std::max(taken, log.promised.number);
      co_return log;
    };
    std::vector<Candidate> stores = co_await ask_all(promise);
    GODWIT_CO_CHECK(context().check());
    if (!std::exchange(is_refused, false)) co_return stores;
  }
}

Task<void> NodeSet::Moves::take_up() {
  // The other nodes may be starting too, and can prove that no write is lost.
  constexpr Duration kStartPatience = 1500ms;
  if (set_.local().options().is_read_replica) {
    co_return fail(Error(Code::invalid_argument, "the config makes the primary a read replica")
                       .with_hint("restore the config, and switch over first"));
  }
  if (set_.leader_) set_.duty_ = Duty::preparing;
  co_await set_.end_epoch();
  if (std::ranges::any_of(set_.others_, &RemoteNode::is_opening)) co_return Result<void>();
  GODWIT_CO_TRY(const std::vector<Candidate> stores, co_await collect_promises());
  const Candidate& own = *std::ranges::find(stores, from_.primary, &Candidate::name);
  if (!own.is_reached) co_return Result<void>();
  from_ = set_.state();
  Appointment appointment = set_.roles_.appointment();
  // An earlier attempt has recorded its epoch, and may have ended before the first entry.
  if (!appointment.has_moved &&
      set_.replica().journal().notes().prepared_epoch() >= appointment.last_epoch)
    appointment.last_epoch = std::min(appointment.last_epoch, own.received.epoch.number);
  for (const RemoteNode& other : set_.others_) {
    if (other.is_available() && !other.options().is_read_replica &&
        std::ranges::count(stores, other.name(), &Candidate::name) == 0)
      ++appointment.newcomers;
  }
  const Result<Succession> plan = plan_appointed(set_.policy(), stores, appointment);
  const auto is_behind = [&own](const Candidate& other) { return other.complete <= own.complete; };
  const bool has_commits = !appointment.has_moved && own.has_log() &&
                           own.received.epoch.number == appointment.last_epoch &&
                           std::ranges::all_of(stores, is_behind);
  const bool must_wait = !plan || set_.lease_.coordinator_error();
  set_.duty_ = must_wait && has_commits ? Duty::reading : Duty::preparing;
  const bool is_early = set_.world_.mono_now() < set_.served_ + kStartPatience;
  if (is_early && !appointment.has_moved && (!plan || !plan->is_proven)) co_return Result<void>();
  GODWIT_CO_CHECK(plan);
  // A store that has not promised this epoch may serve reads under the previous epoch's lease.
  const auto may_be_leased = [&appointment](const Candidate& store) {
    return !store.is_reached && has_name(appointment.named, store.name);
  };
  if (set_.policy().mode != Mode::async && std::ranges::any_of(stores, may_be_leased) &&
      set_.world_.mono_now() < std::max(set_.roles_.since() + kReadLease, set_.leased_until_))
    co_return Result<void>();
  if (plan->successor == own.name) co_return co_await begin(*plan);
  set_.world_.mark("an appointed primary passes its role to a more complete log");
  Move move{{.automatic = true, .is_temporary = true}, *plan};
  if (plan->is_loss && !appointment.has_moved) move.options.kind = MoveKind::failover;
  if (!from_.wanted.empty()) move.plan.wanted = from_.wanted;
  GODWIT_CO_CHECK(co_await appoint(move));
  co_return Result<void>();
}

/// Records the epoch, and then writes its first entry.
Task<void> NodeSet::Moves::begin(const Succession& plan) {
  const Epoch epoch = *set_.candidacy_;
  const Names configured = set_.config_.stores;
  Names named = named_in(from_);
  if (set_.policy().has_members())
    std::erase_if(named,
                  [&plan](const std::string& name) { return !has_name(plan.members, name); });
  const Roles::Edit record = [&](GroupState& state) -> Result<void> {
    if (state.epoch == from_.epoch && state.log_epoch == epoch.number) return {};
    if (state.epoch != from_.epoch || state.log_epoch != from_.log_epoch ||
        named_in(state) != named_in(from_))
      return fail(Code::precondition_failed, "the group's state has changed meanwhile");
    for (const std::string& store : state.log_epoch == 0 ? configured : Names{state.primary})
      set_seat_in(state, store, /*has_seat=*/true);
    state.log_epoch = epoch.number;
    if (state.wanted == state.primary) state.wanted.clear();
    set_named(state, named);
    return {};
  };
  if (!from_.inherits_commits &&
      set_.replica().journal().notes().prepared_epoch() != epoch.number) {
    format::Notes change;
    change.set_prepared_epoch(epoch.number);
    GODWIT_CO_TRY(const Place place, set_.replica().journal().note(change));
    const Context brief = context().with_timeout(set_.local().options().check_timeout);
    GODWIT_CO_CHECK(co_await set_.replica().run().wait(brief, place));
  }
  const Context limited = context().with_timeout(set_.lease_.patience());
  GODWIT_CO_CHECK(co_await set_.roles_.change(limited, record));
  set_.duty_ = Duty::preparing;

  // Any later change of this epoch also records that the epoch has its first entry.
  const auto amend = [&set = set_, epoch, term = from_.epoch](
                         const Context& caller, std::optional<Names> names) -> Task<void> {
    const Roles::Edit edit = [&](GroupState& state) -> Result<void> {
      if (state.log_epoch != epoch.number || state.epoch != term) return fail(primary_has_moved());
      state.inherits_commits = false;
      if (names) set_named(state, *names);
      return {};
    };
    const Context bounded = caller.with_timeout(set.lease_.patience());
    co_return co_await set.roles_.change(bounded, edit);
  };
  Succession first = plan;
  first.is_failover = from_.inherits_commits && from_.forced_epoch == from_.epoch;
  first.is_loss &= first.is_failover;
  // The change may have brought the news that a member has lost its seat.
  std::erase_if(first.members, [this](auto& name) { return !has_seat_in(set_.state(), name); });
  Naming naming{{}, amend, set_.options_.failover.max_lag};
  for (const Peer* const store : set_.peers()) {
    if (has_name(named, store->name())) naming.named.push_back(store->name());
  }
  GODWIT_CO_CHECK(co_await set_.begin_epoch(context(), epoch, first, from_.epoch - 1, naming));
  // Until here, another attempt may rely on the appointment instead of a target's word.
  Result<void> amended;
  if (from_.inherits_commits) amended = co_await amend(context(), std::nullopt);
  if (!amended) {
    co_await set_.end_epoch();
    co_return amended;
  }
  set_.duty_ = Duty::leading;
  set_.handed_over_ = nullptr;
  for (RemoteNode& other : set_.others_) other.hurry();
  co_return Result<void>();
}

// Appointing another primary.

MoveReport NodeSet::Moves::report_of(const Move& move) const {
  MoveReport report{from_.primary, move.plan.wanted, from_.epoch + 1, move.options.kind,
                    move.options.automatic};
  report.exact = move.plan.is_proven;
  if (!report.exact && report.kind == MoveKind::failover)
    report.write_pause = set_.policy().write_pause();
  for (const Peer* const store : set_.peers()) {
    if (store->name() == move.plan.successor && !report.exact)
      report.recovery_point = recovery_point_of(*store, from_.incidents);
  }
  return report;
}

Task<MoveReport> NodeSet::Moves::appoint(const Move& move) {
  const std::string& to = move.plan.successor;
  const MoveReport report = report_of(move);
  MoveReport step = report;
  step.to = to;
  const GroupStatus status = status_of(set_.world_, set_);
  // The siblings that have failed with the primary must not hold up the successor's commits.
  Names lost;
  const std::vector<Peer*> stores = set_.peers();
  const std::string& node = stores.front()->options().node;
  for (const Peer* const store : stores) {
    if (move.plan.is_former_lost && !node.empty() && store->options().node == node &&
        !store->is_available() && store->name() != to)
      lost.push_back(store->name());
  }
  const auto has_happened = [&](const GroupState& state) {
    return state.epoch == from_.epoch + 1 && state.primary == to;
  };
  const Roles::Edit edit = [&](GroupState& state) -> Result<void> {
    if (has_happened(state)) return {};
    const bool is_own = set_.find(from_.primary).has_value();
    const bool is_failover = move.options.kind == MoveKind::failover;
    // Until a failover is recorded, the leader may drop the successor, and commit without it.
    if (state.epoch != from_.epoch || state.log_epoch != from_.log_epoch ||
        (!is_own && state.lease != from_.lease) ||
        ((!is_own || is_failover) && state.members != from_.members)) {
      return fail(Error(Code::precondition_failed, "the group's state has changed meanwhile")
                      .with(Retry::later));
    }
    if (!is_own && move.options.automatic && state.veto.is_set) return fail(vetoed());
    if (move.keeps_name && !has_name(set_.config_.stores, to))
      return fail(Code::precondition_failed, fmt::format("'{}' is leaving", to));
    state.veto = {};
    Names named = named_in(state);
    if (move.keeps_name) named.push_back(state.primary);
    std::erase_if(named, [&lost](const std::string& name) { return has_name(lost, name); });
    state.count_move(move.options, set_.world_.wall_now());
    // Until an epoch begins, the risks of several moves add up.
    state.may_lack_commits = (state.inherits_commits && state.may_lack_commits) || !report.exact;
    state.is_forced = (state.inherits_commits && state.is_forced) || move.is_forced;
    if (is_failover || (state.inherits_commits && state.forced_epoch == state.epoch))
      state.forced_epoch = state.epoch + 1;
    state.inherits_commits = true;
    ++state.epoch;
    state.primary = to;
    state.edit(to).is_displaced = false;
    state.lease = 0;
    state.successor.clear();
    state.wanted = move.plan.wanted == to ? "" : move.plan.wanted;
    set_named(state, named);
    const bool is_removed = !std::ranges::contains(set_.config_.stores, step.from);
    const IncidentWatch::Move facts{move.options, step, report.exact, is_removed};
    merge_incidents(state.incidents, {{set_.incidents_.describe(state.incidents, status, facts)}});
    return {};
  };
  const Result<void> moved = co_await set_.lease_.replace(context(), edit);
  if (!moved && !has_happened(set_.state())) co_return fail(moved.error());
  co_return report;
}

Task<MoveReport> NodeSet::Moves::switch_over(const MoveOptions& options) {
  GODWIT_CO_TRY(const Peer* const target, co_await set_.prepare_switchover(context(), options));
  Move move{options, {target->name(), target->name(), from_.primary, /*is_proven=*/true}};
  if (options.dry_run) co_return report_of(move);
  // The epoch must not end unless the coordinator is likely to record the successor.
  const Context limited = context().with_timeout(set_.lease_.patience());
  GODWIT_CO_CHECK(co_await set_.roles_.sync(limited));
  GODWIT_CO_CHECK(co_await set_.ask_to_move(context(), target->name(), options));
  set_.is_moving_ = true;
  const Context blocked = context().with_timeout(options.patience);
  const Result<void> drained = co_await set_.drain_into(blocked, *target);
  Result<MoveReport> moved = drained ? Result<MoveReport>() : fail(drained.error());
  if (drained) {
    set_.handed_over_ = set_.leader_.get();
    set_.duty_ = Duty::preparing;
    co_await set_.end_epoch();
    from_.log_epoch = set_.state().log_epoch;
    move.keeps_name = true;
    moved = co_await appoint(move);
  }
  set_.is_moving_ = false;
  set_.changed_.notify_all();
  co_return moved;
}

Task<MoveReport> NodeSet::Moves::stay(const MoveOptions& options) {
  const Roles::Edit edit = [this](GroupState& state) -> Result<void> {
    if (state.epoch != from_.epoch) return fail(primary_has_moved());
    for (MemberState& member : state.members) member.is_displaced = false;
    return {};
  };
  if (!options.dry_run) GODWIT_CO_CHECK(co_await set_.roles_.change(context(), edit));
  co_return MoveReport{from_.primary, from_.primary, from_.epoch};
}

Result<void> NodeSet::Moves::check_automatic_failover() const {
  if (!set_.policy().fails_over) return fail(Code::unavailable, "automatic failover is off");
  if (from_.failover_is_paused) return fail(Code::unavailable, "an operator has paused failovers");
  if (from_.veto.is_set) return fail(vetoed());
  if (!set_.roles_.is_shared())
    return fail(Code::unavailable, "the group has neither a witness nor etcd");
  // The nodes of a new group start one by one, so the primary may simply not be up yet.
  if (from_.log_epoch == 0) return fail(Code::unavailable, "the group has not had its first start");
  // A successor that fails before its epoch begins has only continued the same failover.
  if (from_.inherits_commits) return {};
  return check_failover_limits(set_.options_.failover, from_.failovers, set_.world_.wall_now());
}

Task<MoveReport> NodeSet::Moves::fail_over(const MoveOptions& options) {
  const auto is_store_down = [this] { return set_.has_primary() && set_.front().is_down_for({}); };
  const bool was_store_down = options.automatic && is_store_down();
  const std::shared_ptr<void> held = co_await drain_briefly(context(), set_.leader_, options);
  const auto describe = [this](const Context& limited, Peer& store) -> Task<LogState> {
    if (store.name() == from_.primary) co_return fail(primary_has_moved());
    co_return co_await store.describe(limited);
  };
  std::vector<Candidate> stores = co_await ask_all(describe);
  GODWIT_CO_CHECK(context().check());
  from_ = set_.state();
  LostPrimary lost = set_.leader_ ? set_.leader_->as_lost() : LostPrimary{from_.primary};
  lost.members.emplace();
  for (Candidate& store : stores) {
    store.is_recent = store.is_reached && from_.member(store.name).is_in_sync();
    if (store.is_recent) lost.members->push_back(store.name);
  }
  // A successor needs the promises of the other targets, so it should be able to call them.
  std::ranges::stable_partition(stores, [this, all = stores](const Candidate& store) {
    const auto node = std::ranges::find(set_.others_, store.name, &RemoteNode::name);
    const auto is_missed = [&](const Candidate& other) {
      return other.is_reached && has_name(node->contact().heartbeat.unreachable, other.name);
    };
    return node == set_.others_.end() || std::ranges::none_of(all, is_missed);
  });
  const Policy& policy = set_.policy();
  Result<Succession> plan = plan_failover(policy, stores, lost, /*is_forced=*/false, options.to);
  // A node without a coordinator can stop before it has learned of the epoch that it follows.
  const bool is_unrecorded = std::ranges::any_of(stores, [this](const Candidate& store) {
    return store.is_reached && store.received.epoch.number > from_.log_epoch;
  });
  const bool is_forced = (!plan || is_unrecorded) && !options.automatic;
  if (is_forced) plan = plan_failover(policy, stores, lost, is_forced, options.to);
  GODWIT_CO_CHECK(plan);
  if (options.automatic && !from_.inherits_commits)
    GODWIT_CO_CHECK(check_keeps_reads(policy, stores, from_.log_epoch));
  // The primary may commit until the move, and may have dropped a target at its own coordinator.
  const bool is_unsure = policy.mode == Mode::async || !set_.roles_.is_shared();
  plan->is_proven &= !is_forced && !(policy.may_commit_alone() && is_unsure);
  const Move move{options, *plan, is_forced};
  if (options.dry_run) co_return report_of(move);
  if (!set_.has_primary()) {
    GODWIT_CO_TRY(const bool is_deposed, co_await set_.lease_.depose(context(), options.automatic));
    if (!is_deposed) GODWIT_CO_CHECK(co_await offer(*plan, stores));
    if (!is_deposed || (options.automatic && !set_.lease_.is_primary_lost())) {
      const bool is_lasting =
          !is_deposed && context().check() && set_.lease_.silence() > 2 * set_.lease_.patience();
      co_return fail(Error(Code::precondition_failed,
                           "the primary still holds its lease: this node is partitioned from it")
                         .with(is_lasting ? Retry::never : Retry::later));
    }
  }
  if (was_store_down && !is_store_down())
    co_return fail(Error(Code::unavailable, "the primary's store has returned").with(Retry::later));
  GODWIT_CO_CHECK(co_await set_.ask_to_move(context(), plan->successor, options));
  co_return co_await appoint(move);
}

/// Asks a primary that holds its lease to step down, if only the other stores could commit.
Task<void> NodeSet::Moves::offer(const Succession& plan, std::span<const Candidate> stores) {
  const Policy& policy = set_.policy();
  const auto reached = count_copies(stores, &Candidate::is_reached);
  const MonoTime now = set_.world_.mono_now();
  if (policy.may_commit_alone() || now < set_.next_offer_ || reached <= policy.min_sync_replicas ||
      !context().check() || set_.lease_.silence() < lease_period(set_.options_.failover) + 1s)
    co_return Result<void>();
  // The primary may be cut off from whatever the command needs.
  const MoveOptions automatic{.kind = MoveKind::failover, .automatic = true};
  GODWIT_CO_CHECK(co_await set_.ask_to_move(context(), plan.successor, automatic));
  // A primary that can still commit declines every offer, so the offers become ever rarer.
  set_.next_offer_ = now + std::clamp<Duration>(set_.lease_.silence() / 4, 1s, 1min);
  const Roles::Edit edit = [&](GroupState& state) -> Result<void> {
    if (state.epoch == from_.epoch && state.lease == from_.lease) state.successor = plan.successor;
    return {};
  };
  const Context limited = context().with_timeout(set_.lease_.patience());
  co_return co_await set_.roles_.change(limited, edit);
}

Task<void> NodeSet::Moves::consider_offer() {
  const Policy& policy = set_.policy();
  const bool is_eligible = policy.has_quorum() || from_.member(from_.successor).is_in_sync();
  const bool can_commit = set_.leader_ && set_.leader_->check_targets(policy.mode);
  if (is_eligible && check_automatic_failover() && !can_commit) {
    set_.world_.mark("a primary that cannot commit steps down");
    const Move move{{.kind = MoveKind::failover, .automatic = true},
                    {from_.successor, from_.successor, from_.primary, /*is_proven=*/true}};
    GODWIT_CO_CHECK(co_await appoint(move));
    co_return Result<void>();
  }
  const Roles::Edit decline = [this](GroupState& state) -> Result<void> {
    if (state.epoch == from_.epoch) state.successor.clear();
    return {};
  };
  const Context limited = context().with_timeout(set_.lease_.patience());
  co_return co_await set_.roles_.change(limited, decline);
}

/// Switches over to the wanted store, or fails back to the configured primary.
Task<void> NodeSet::Moves::return_role() {
  const std::string to = set_.due_switchover(from_, from_.wanted);
  const auto node = std::ranges::find(set_.others_, to, &RemoteNode::name);
  if (to.empty() || (node != set_.others_.end() && node->contact().heartbeat.is_stopping))
    co_return Result<void>();
  const MoveOptions options{
      .to = to, .automatic = true, .is_temporary = !from_.wanted.empty(), .patience = 4s};
  const Result<MoveReport> moved = co_await switch_over(options);
  set_.failures_.report({"switch over", to}, moved);
  set_.switchover_due_ = moved ? kNoDeadline : set_.world_.mono_now() + 1min;
  co_return Result<void>();
}

// A planned stop. The veto begins with the stop, so a kill during the drain loses nothing. If the
// targets do not catch up in time, the primary's next process lifts the veto. Any move ends it too.

/// Returns the stores of other nodes that have the protected writes, with their bodies. Those are
/// the writes of the earlier epochs, and during a stop also the acknowledged writes of this epoch.
asio::awaitable<std::vector<Candidate>> NodeSet::Moves::find_holders() {
  const std::shared_ptr<Leader> leader = set_.leader_;
  if (!leader || !leader->has_committed()) co_return std::vector<Candidate>();
  const bool is_async = set_.policy().mode == Mode::async;
  Position goal = leader->last_visible();
  if (!is_async) goal.index = leader->roster().progress().last_weak;
  if (!set_.is_draining_) goal.index = 0;
  const Result<LogState> own = co_await leader->primary().describe(context());
  Names holders;
  const auto describe = [&](const Context& limited, Peer& store) -> Task<LogState> {
    GODWIT_CO_TRY(LogState log, co_await store.describe(limited));
    // A target completes a write of a weaker mode without the body, which follows later.
    const Position& reached = is_async ? log.complete : log.applied;
    // After the stop, a hole that has outlasted this primary's return is no effect of the stop.
    const std::uint64_t excused = set_.is_draining_ ? 0 : log.refused_bodies;
    const bool has_bodies =
        is_async || (own && log.missing_bodies <= std::max(own->missing_bodies, excused));
    if (store.is_remote() && !log.is_filling && has_bodies && reached.epoch == goal.epoch &&
        reached.index >= goal.index)
      holders.push_back(store.name());
    co_return log;
  };
  std::vector<Candidate> stores = co_await ask_all(describe);
  // A target that has stopped first keeps what it has reported.
  for (const Feed& feed : leader->feeds()) {
    if (is_async && feed.target().is_remote() && !feed.target().is_available() &&
        !feed.is_filling() && feed.complete_index() >= std::max<std::uint64_t>(goal.index, 1) &&
        set_.is_draining_)
      holders.push_back(feed.target().name());
  }
  std::erase_if(stores, [&](const Candidate& store) { return !has_name(holders, store.name); });
  co_return stores;
}

/// Returns true if a write of a weaker mode has committed without its body. An earlier process may
/// have accepted that write, and then only the stores' counts of missing bodies show it.
asio::awaitable<bool> NodeSet::Moves::may_lack_bodies() {
  const std::shared_ptr<Leader> leader = set_.leader_;
  if (!leader) co_return false;
  bool lacks = leader->roster().progress().last_weak > 0;
  if (lacks) co_return true;
  const Result<LogState> own = co_await leader->primary().describe(context());
  const auto describe = [&](const Context& limited, Peer& store) -> Task<LogState> {
    GODWIT_CO_TRY(LogState log, co_await store.describe(limited));
    lacks |= own && !log.is_filling && log.missing_bodies > own->missing_bodies;
    co_return log;
  };
  std::ignore = co_await ask_all(describe);
  co_return lacks;
}

asio::awaitable<void> NodeSet::Moves::record_veto(bool is_set) {
  if (set_.state().epoch != from_.epoch) co_return;
  set_.roles_.set_veto(is_set);
  set_.failures_.sink().write(
      LogLevel::info,
      is_set ? "automatic failover waits until the targets hold all acknowledged writes"
             : "automatic failover no longer waits for the targets",
      {});
  if (set_.lease_.coordinator_error() && !set_.has_stopped_) co_return;  // The lease tries again.
  const Context limited = context().with_timeout(set_.lease_.patience());
  set_.failures_.report({"record a planned stop", ""}, co_await set_.roles_.sync(limited));
}

asio::awaitable<void> NodeSet::Moves::set_veto() {
  // A primary whose store has failed is replaced whether or not its node stops.
  if (set_.state().veto.is_set || !set_.leader_ || !set_.front().is_available() ||
      !set_.policy().fails_over || !set_.roles_.is_shared())
    co_return;
  bool is_needed = set_.policy().mode == Mode::async;
  if (!is_needed) is_needed = co_await may_lack_bodies();
  if (is_needed && !set_.state().veto.is_set) co_await record_veto(/*is_set=*/true);
}

asio::awaitable<void> NodeSet::Moves::lift_veto() {
  if (!set_.state().veto.is_set) co_return;
  const bool was_draining = set_.is_draining_;
  const std::vector<Candidate> holders = co_await find_holders();
  const Policy& policy = set_.policy();
  const auto may_take_over = [&](const Candidate& store) {
    return policy.has_quorum() || set_.state().member(store.name).is_in_sync();
  };
  const std::size_t needed = policy.has_quorum() ? policy.min_sync_replicas : 1;
  if (count_copies(holders, may_take_over) >= needed && was_draining == set_.is_draining_)
    co_await record_veto(/*is_set=*/false);
}

asio::awaitable<void> NodeSet::Moves::hand_over() {
  const std::shared_ptr<Leader> leader = set_.leader_;
  co_await set_veto();
  // A switchover waits for all entries, but not for the bodies of writes in a weaker mode.
  const bool awaits_bodies =
      set_.policy().mode != Mode::async &&
      (set_.state().veto.is_set || leader->roster().progress().last_weak > 0);
  MoveOptions options{.is_temporary = true};
  const Context patient = context().with_timeout(options.patience);
  while (true) {
    std::vector<Candidate> holders;
    if (awaits_bodies) holders = co_await find_holders();
    bool has_candidate = false;
    for (const Feed& feed : leader->feeds()) {
      const auto node = std::ranges::find(set_.others_, feed.target().name(), &RemoteNode::name);
      if (!can_lead(feed) || node == set_.others_.end() || !node->is_responsive() ||
          node->contact().heartbeat.is_stopping)
        continue;
      has_candidate = true;
      if (awaits_bodies && std::ranges::count(holders, node->name(), &Candidate::name) == 0)
        continue;
      if (options.to.empty()) options.to = node->name();
    }
    if (!options.to.empty()) break;
    if (!has_candidate) co_return;
    if (!co_await patient.sleep(100ms)) co_return;
  }
  const Result<MoveReport> moved = co_await switch_over(options);
  set_.failures_.report({"hand over the role of primary", options.to}, moved);
}

}  // namespace godwit::log
