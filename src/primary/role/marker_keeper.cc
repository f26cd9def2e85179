#include "primary/role/marker_keeper.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "group/catch_up.h"
#include "primary/role/tombstones.h"

namespace godwit::primary {
namespace {

/// Interval between checks of the stores' health and completeness, which send no signal.
constexpr Duration kNoteInterval = std::chrono::milliseconds(500);
/// Delay before a failed write of a note is repeated: while a client waits, and otherwise.
constexpr Duration kUrgentNoteDelay = std::chrono::milliseconds(100);
constexpr Duration kNoteRetryDelay = std::chrono::seconds(10);
constexpr Duration kLastNotesTimeout = std::chrono::seconds(2);

/// Returns true if another process has continued the group from `own` to `found`.
bool supersedes(const GroupState* found, const GroupState& own) {
  if (found == nullptr || found->epoch < own.epoch) return false;
  return found->epoch > own.epoch || found->changes > own.changes || found->primary != own.primary;
}

/// Returns true if writes must not wait for a marker after `error`. A full store must still accept
/// deletes, and a store that has lost its marker gets a new one only after a comparison.
bool excuses_marker(const Error& error) {
  const Code code = error.code();
  return code == Code::no_space || code == Code::not_found || code == Code::permission_denied;
}

}  // namespace

// Reading the markers.

MarkerSurvey MarkerKeeper::survey() const {
  MarkerSurvey found;
  for (const Member* const member : replicas_.members()) {
    const replica::Identity& marker = member->replica->trust().identity();
    if (!marker.is_reached()) {
      found.absent.insert(member->name());
      continue;
    }
    auto& note = found.reached[member->name()];
    if (marker.note()) note = options_.names.configured(*marker.note());
  }
  return found;
}

Task<void> MarkerKeeper::open(const Context& context, Coordinator& coordinator) {
  const MarkerSurvey found = survey();
  GODWIT_CO_TRY(const GroupSnapshot saved, co_await coordinator.read(context, options_.group));
  if (supersedes(found.newest(), saved.state)) co_return co_await recall(context, found);
  GODWIT_CO_CHECK(co_await role_.sync(context));
  set_hold(std::nullopt);
  co_return co_await group::advance_syncs(replicas_);
}

/// Continues from the newest state in `found`, or holds the writes.
Task<void> MarkerKeeper::recall(const Context& context, const MarkerSurvey& found) {
  EpochClaim next = plan_claim(found, options_, node_.failover, node_.world.wall_now(), "");
  const std::string from = found.newest()->primary;
  if (node_.may_move && next.obstacle.empty() && next.state.primary != from) {
    const MoveOptions options{.kind = MoveKind::failover, .automatic = true};
    const std::uint32_t epoch = role_.epoch();
    const Result<void> allowed =
        co_await node_.may_move(context, from, next.state.primary, options);
    if (role_.epoch() != epoch) co_return Result<void>();  // an operator was faster
    if (!allowed) next.obstacle = allowed.error().message();
  }
  if (next.obstacle.empty()) co_return co_await claim(context, next);
  const Error hold =
      Error(Code::unavailable, "data_dir is new or outdated: " + next.obstacle)
          .with_hint(
              "restore access to the stores, or fail over explicitly to continue without them");
  if (!role_.hold())
    options_.log->write(LogLevel::warning, "writes are refused", {{"error", hold.to_string()}});
  set_hold(hold);
  // The state stays out of `data_dir`, so that a restart does not end the hold.
  if (replicas_.find(found.newest()->primary)) GODWIT_CO_CHECK(role_.learn(*found.newest()));
  co_return co_await group::advance_syncs(replicas_);
}

Task<void> MarkerKeeper::claim(const Context& context, const EpochClaim& claim) {
  GroupState state = claim.state;
  // The store with the newest state may have become unreachable during a hold.
  if (state.epoch <= role_.epoch()) {
    state.epoch = role_.epoch() + 1;
    state.record_force();
  }
  StoreNames absent;
  for (Member* const member : replicas_.members()) {
    member->claimed_epoch = state.epoch;
    (member->replica->trust().identity().is_reached() ? unclaimed_ : absent).insert(member->name());
  }
  GODWIT_CO_CHECK(role_.learn(state));
  replica::Roles roles = replicas_.roles();
  for (const MemberState& member : state.members) {
    if (member.is_behind() && !options_.merges_diverged_writes())
      roles.outdated.push_back(member.name);
  }
  replicas_.set_roles(roles);
  set_hold(std::nullopt);
  if (!absent.empty()) {
    const std::string stores = fmt::to_string(fmt::join(absent, ", "));
    options_.log->write(
        LogLevel::warning,
        claim.is_certain ? "continuing without the unreachable stores"
                         : "continuing without the unreachable stores, which may hold newer writes",
        {{"unreachable", stores}, {"primary", state.primary}});
  }
  GODWIT_CO_CHECK(co_await role_.sync(context));
  co_return co_await group::advance_syncs(replicas_);
}

void MarkerKeeper::set_hold(std::optional<Error> hold) {
  for (Member* const member : replicas_.members()) {
    member->is_held = hold.has_value();
    member->is_excluded = role_.state().member(member->name()).is_behind();
  }
  role_.set_hold(std::move(hold));
  replicas_.wake_followers();
}

std::vector<Member*> MarkerKeeper::readable_stores() const {
  std::vector<Member*> order = replicas_.members();
  std::ranges::stable_sort(order, {}, [this](const Member* member) {
    return std::tuple(!member->replica->trust().identity().is_reached(),
                      !member->is_marked_complete(), member->name() != role_.primary(),
                      !role_.state().member(member->name()).is_in_sync());
  });
  return order;
}

Task<MoveReport> MarkerKeeper::fail_over(const Context& context, const MoveOptions& options) {
  GODWIT_ASSERT(role_.hold().has_value());
  const MarkerSurvey found = survey();
  if (options.kind != MoveKind::failover || found.newest() == nullptr)
    co_return fail(Error(*role_.hold()));
  if (!options.to.empty()) GODWIT_CO_CHECK(replicas_.find(options.to));
  const EpochClaim next =
      plan_claim(found, options_, node_.failover, node_.world.wall_now(), options.to);
  const std::string& to = next.state.primary;
  if (found.absent.contains(to))
    co_return fail(Code::precondition_failed, fmt::format("'{}' is unreachable", to));
  if (replicas_.role_of(to).is_read_replica)
    co_return fail(Code::precondition_failed, fmt::format("'{}' is a read replica", to));
  MoveReport report{.from = role_.primary(),
                    .to = to,
                    .epoch = next.state.epoch,
                    .kind = MoveKind::failover,
                    .exact = next.is_certain && options_.mode != Mode::async};
  report.sync = group::sync_progress_of(replicas_, *replicas_.peer(to));
  if (options.dry_run) co_return report;
  if (node_.may_move && to != report.from) {
    GODWIT_CO_CHECK(co_await node_.may_move(context, report.from, to, options));
    if (!role_.hold()) co_return already_promoted(role_.primary());
  }
  GODWIT_CO_CHECK(co_await claim(context, next));
  GODWIT_CO_CHECK(co_await until_recorded(context, Mode::async));
  co_return report;
}

// Writing the markers.

asio::awaitable<void> MarkerKeeper::run(Context context) {
  const auto is_refused = [](const Member* member) {
    return member->replica->trust().refusal().has_value();
  };
  while (context.check()) {
    const MarkerSurvey found = survey();
    const bool is_due =
        role_.hold() ? found.newest() != nullptr : supersedes(found.newest(), role_.state());
    // A process that has been replaced must not take the group back.
    if (is_due && !role_.is_reconfiguring() &&
        std::ranges::none_of(replicas_.members(), is_refused))
      replicas_.failures().record({"continue from the markers", ""},
                                  co_await recall(context, found));
    for (Member* const member : replicas_.members()) {
      if (found.reached.contains(member->name())) update(*member, kNoteRetryDelay);
    }
    co_await role_.sleep(context, kNoteInterval);
  }
}

asio::awaitable<void> MarkerKeeper::close() {
  const Context limited = Context(node_.world).with_timeout(kLastNotesTimeout);
  for (bool is_busy = role_.epoch() > 0; is_busy;) {
    is_busy = false;
    for (Member* const member : replicas_.members()) {
      if (replicas_.is_unavailable(*member->replica) || !member->replica->trust().is_open())
        continue;
      update(*member, kNoteRetryDelay);
      is_busy = is_busy || attempts_[member->name()].is_running;
    }
    if (!is_busy) continue;
    if (!co_await role_.availability().wait(limited)) break;
  }
  closed_.cancel();
  co_await writes_.join();
}

/// Returns the note that the marker of `member` should have, with the stored names.
replica::MarkerNote MarkerKeeper::note_for(const Member& member) const {
  replica::MarkerNote note{.state = role_.state()};
  for (const Member* const other : replicas_.members()) {
    const bool works = other->health.health() == Health::healthy && !other->is_paused();
    if (member.name() == role_.primary() && !works && note.state.member(other->name()).is_behind())
      note.excluded.insert(other->name());
  }
  const catalog::ReplicaState& self = member.replica->self();
  const replica::StoreTrust& trust = member.replica->trust();
  const bool has_copy = self.stage != catalog::SyncStage::copying && !trust.lacks_objects() &&
                        (trust.is_known() || !trust.is_renewed());
  note.is_complete =
      (has_copy || member.is_marked_complete()) && !trust.identity().copy() && !self.cut.is_torn;
  return options_.names.stored(note);
}

/// Returns the note that the store holds or is excused from holding, or null.
const replica::MarkerNote* MarkerKeeper::note_at(const Member& member) const {
  const auto last = attempts_.find(member.name());
  if (last != attempts_.end() && last->second.error && excuses_marker(*last->second.error))
    return &last->second.note;
  const auto& note = member.replica->trust().identity().note();
  return note ? &*note : nullptr;
}

bool MarkerKeeper::has_standings(const Member& member) const {
  const replica::MarkerNote* const note = note_at(member);
  const GroupState& state = role_.state();
  if (note == nullptr || note->state.epoch != state.epoch) return false;
  // A delete relies on the end of the takeover (WriteRouter::commit).
  if (note->state.inherits_commits && !state.inherits_commits && deletes_need_spares(node_))
    return false;
  const auto is_same = [&](const MemberState& each) {
    return note->state.member(options_.names.stored(each.name)).standing == each.standing;
  };
  return note->state.changes == state.changes ||
         (note->state.members.size() == state.members.size() &&
          std::ranges::all_of(state.members, is_same));
}

/// Keeps a store from rejoining until the primary's marker is current and does not exclude it.
void MarkerKeeper::update_exclusions() {
  const Member& primary = replicas_.home();
  const Attempt& attempt = attempts_[primary.name()];
  const bool is_settled = !attempt.is_running && has_standings(primary) &&
                          (!attempt.error || excuses_marker(*attempt.error));
  const auto& excluded = (is_settled ? *note_at(primary) : attempt.note).excluded;
  for (Member* const member : replicas_.members()) {
    const bool is_behind = role_.state().member(member->name()).is_behind();
    member->is_excluded =
        excluded.contains(options_.names.stored(member->name())) || (is_behind && !is_settled);
  }
}

/// Starts a write of the store's note if that note is outdated.
void MarkerKeeper::update(Member& member, Duration retry_delay) {
  Attempt& attempt = attempts_[member.name()];
  if (attempt.is_running || role_.hold() || closed_.token().cancelled()) return;
  replica::MarkerNote note = note_for(member);
  const bool is_due =
      attempt.error ? note != attempt.note || node_.world.mono_now() >= attempt.ended + retry_delay
                    : member.replica->trust().identity().note() != note;
  if (is_due) {
    attempt = {.note = std::move(note), .is_running = true};
    writes_.spawn(publish(member, attempt));
  } else {
    unclaimed_.erase(member.name());
  }
  update_exclusions();
}

asio::awaitable<void> MarkerKeeper::publish(Member& member, Attempt& attempt) {
  const Context context =
      Context(node_.world).with_cancel(closed_.token()).with_request_id("markers");
  replica::StoreTrust& trust = member.replica->trust();
  Result<void> written = co_await trust.until_open(context);
  if (written) {
    attempt.note = note_for(member);  // the marker may have been unknown until now
    update_exclusions();
    written = co_await trust.publish(context, attempt.note);
  }
  if (!written) {
    attempt.error = written.error();
    // The store's health check, which the failure has triggered, alerts the operator.
    options_.log->write(LogLevel::debug, "cannot write the group's state to a marker",
                        {{"store", member.name()}, {"error", written.error().to_string()}});
  }
  attempt.is_running = false;
  attempt.ended = node_.world.mono_now();
  unclaimed_.erase(member.name());
  update_exclusions();
  role_.availability().notify_all();
}

bool MarkerKeeper::is_recorded(Mode mode) const {
  if (!options_.remembers_state) return true;
  const Member& primary = replicas_.home();
  if (role_.hold() || !has_standings(primary)) return false;
  const auto is_unclaimed = [this](const Member* member) {
    return unclaimed_.contains(member->name());
  };
  if (std::ranges::any_of(replicas_.members(), is_unclaimed)) return false;
  // After a switchover, the previous primary must not pass for the current one.
  const auto is_unaware = [&](const Member* member) {
    const replica::MarkerNote* const note = note_at(*member);
    return note != nullptr && note->state.epoch < role_.epoch() &&
           note->state.primary == options_.names.stored(member->name()) &&
           role_.state().member(member->name()).is_in_sync() &&
           !replicas_.is_unavailable(*member->replica);
  };
  if (std::ranges::any_of(replicas_.members(), is_unaware)) return false;
  // Where a primary may commit alone, no process proceeds with certainty without that primary.
  if (mode == Mode::async || !options_.undoes_refused_writes()) return true;
  const auto is_holder = [&](const Member* member) { return has_standings(*member); };
  if (std::ranges::all_of(replicas_.members(), is_holder)) return true;
  const group::Voters voters = group::voters_of(replicas_, primary, mode);
  const auto holders = std::ranges::count_if(voters.targets, [&](const replica::Peer* target) {
    return is_holder(*replicas_.find(target->name()));
  });
  return std::cmp_greater_equal(holders, std::min(voters.needed, voters.targets.size()));
}

Task<void> MarkerKeeper::until_recorded(const Context& context, Mode mode) {
  const MonoTime begun = node_.world.mono_now();
  while (!is_recorded(mode)) {
    if (role_.hold()) co_return fail(Error(*role_.hold()));
    const bool is_overdue = node_.world.mono_now() >= begun + options_.health_check_timeout;
    for (Member* const member : replicas_.members()) {
      if (has_standings(*member) && !unclaimed_.contains(member->name())) continue;
      const Attempt& attempt = attempts_[member->name()];
      const bool is_fatal =
          member->name() == role_.primary() || (is_overdue && mode != Mode::async);
      const bool has_failed =
          attempt.error && attempt.ended > begun && !excuses_marker(*attempt.error);
      // `run` is about to adopt a newer state that has only now become reachable.
      if (is_fatal && has_failed && !supersedes(survey().newest(), role_.state()))
        co_return fail(Error(*attempt.error));
      update(*member, kUrgentNoteDelay);
    }
    GODWIT_CO_CHECK(
        co_await role_.availability().wait(context, node_.world.mono_now() + kUrgentNoteDelay));
  }
  co_return Result<void>();
}

}  // namespace godwit::primary
