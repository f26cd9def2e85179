#include "primary/role/primary_role.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <tuple>
#include <utility>

namespace godwit::primary {
namespace {

/// Prepares `state` for a coordinator that has been empty since this process started, such as a new
/// witness. The state then comes from a node's disk, and the primary may have dropped any target
/// while that node was down.
void record_targets_as_behind(GroupState& state) {
  for (MemberState& member : state.members) {
    if (member.is_in_sync() && member.name != state.primary) member.standing = Standing::behind;
  }
}

/// No valid epoch exceeds this value, so no epoch can overflow.
constexpr std::uint32_t kMaxEpoch = 1U << 31U;

/// Returns true if the members are sorted by name, and no name occurs twice.
bool has_ordered_members(const GroupState& state) {
  return std::ranges::adjacent_find(state.members, std::greater_equal(), &MemberState::name) ==
         state.members.end();
}

/// Asserts the rules for every change that this node proposes to the coordinator.
void assert_legal_change(const GroupState& before, const GroupState& after) {
  if (after.epoch == before.epoch) {
    GODWIT_ASSERT(after.primary == before.primary);
    GODWIT_ASSERT(after.member(after.primary).is_in_sync() ||
                  !before.member(before.primary).is_in_sync());
  } else {
    GODWIT_ASSERT(after.epoch == before.epoch + 1);
    GODWIT_ASSERT(after.lease == 0 && after.successor.empty());
  }
  GODWIT_ASSERT(has_ordered_members(after));
}

/// Returns true if `next` must be written to a coordinator that holds `stored`. At a slow
/// coordinator, a write would delay the renewal of the lease, so incidents await the next change.
bool is_worth_writing(const GroupState& next, GroupState stored, const Coordinator& coordinator) {
  constexpr Duration kSlow = std::chrono::milliseconds(500);
  if (coordinator.latency() > kSlow) stored.incidents = next.incidents;
  return next != stored;
}

/// Orders states totally, so that nodes without etcd agree on the winner of concurrent changes.
auto rank_of(const GroupState& state) {
  return std::tie(state.epoch, state.changes, state.failover_is_paused, state.primary, state.lease,
                  state.members, state.failovers.last, state.successor, state.is_forced,
                  state.inherits_commits, state.may_lack_commits);
}

}  // namespace

PrimaryRole::PrimaryRole(World& world, Coordinator& coordinator, Options options)
    : world_(world),
      coordinator_(coordinator),
      options_(std::move(options)),
      state_{.primary = options_.initial_primary},
      since_(world.mono_now()) {
  if (options_.records_creation) state_.created = world.wall_now();
  // The stores of a new group hold every committed write.
  for (const std::string& store : options_.stores) state_.edit(store).standing = Standing::in_sync;
}

Result<void> PrimaryRole::check_writer(std::uint32_t epoch) const {
  if (epoch >= state_.epoch) return {};
  return fail(Code::unavailable,
              fmt::format("the write is from epoch {}, but {} is the primary of epoch {}", epoch,
                          state_.primary, state_.epoch));
}

Result<void> PrimaryRole::learn(const GroupState& state) {
  if (state.epoch == state_.epoch) learn_veto(state.veto);
  learn_incidents(state.incidents);
  if (state.epoch == 0 || rank_of(state) <= rank_of(state_)) return {};
  if (state.epoch > kMaxEpoch || !has_ordered_members(state))
    return fail(Code::corrupted, "the group's state has an invalid epoch or list of members");
  if (!options_.stores.contains(state.primary)) {
    return fail(Error(Code::not_found,
                      fmt::format("the recorded primary '{}' is not in the config", state.primary))
                    .with_hint("add the store; switch over before you remove a primary"));
  }
  const GroupState before = std::exchange(state_, state);
  state_.incidents = before.incidents;
  if (state_.epoch == before.epoch) state_.veto = before.veto;
  // Two nodes without etcd promoted different stores. Start a new epoch for the winner.
  if (state_.epoch == before.epoch && state_.primary != before.primary) ++state_.epoch;
  if (state_.epoch != before.epoch || state_.lease != before.lease) since_ = world_.mono_now();
  if (options_.on_change) options_.on_change(state_);
  if (state_.member(before.primary).is_former) abandon_primary();
  changed_.notify_all();
  availability_.notify_all();
  return {};
}

bool PrimaryRole::learn_incidents(std::span<const Incident> incidents) {
  if (!merge_incidents(state_.incidents, incidents)) return false;
  incident_digest_ = digest_of(state_.incidents);
  return true;
}

void PrimaryRole::set_veto() {
  if (!state_.veto.is_set) learn_veto({.changes = state_.veto.changes + 1, .is_set = true});
}

void PrimaryRole::lift_veto() {
  if (state_.veto.is_set) learn_veto({.changes = state_.veto.changes + 1, .is_set = false});
}

void PrimaryRole::learn_veto(FailoverVeto veto) {
  if (veto <= state_.veto) return;
  state_.veto = veto;
  changed_.notify_all();
  availability_.notify_all();
}

Task<void> PrimaryRole::sync(const Context& context) {
  const Edit start_first_epoch = [](GroupState& state) -> Result<void> {
    state.epoch = std::max(state.epoch, 1U);
    return {};
  };
  co_return co_await change(context, start_first_epoch);
}

Task<void> PrimaryRole::change(const Context& context, const Edit& edit) {
  constexpr int kMaxAttempts = 5;
  Outcome outcome = Outcome::not_applied;  // of all attempts so far
  for (int attempt = 1;; ++attempt) {
    const Result<GroupSnapshot> stored = co_await coordinator_.read(context, options_.group);
    if (!stored) co_return fail(Error(stored.error()).with(outcome));
    if (hold_) co_return fail(Error(*hold_).with(outcome));
    const bool predates_coordinator = options_.is_shared && !first_epoch_ && !has_swapped_ &&
                                      stored->state.epoch == 0 && state_.epoch > 0;
    if (!first_epoch_ && !predates_coordinator) first_epoch_ = std::max(stored->state.epoch, 1U);
    Result<void> edited = learn(stored->state);
    GroupSnapshot next{.state = state_, .revision = stored->revision};
    if (predates_coordinator) record_targets_as_behind(next.state);
    if (edited) edited = edit(next.state);
    if (!edited) co_return fail(std::move(edited).error().with(outcome));
    assert_legal_change(state_, next.state);
    if (!is_worth_writing(next.state, stored->state, coordinator_)) {
      if (outcome == Outcome::unknown) has_swapped_ = true;  // only the response was lost
      co_return Result<void>();
    }
    if (next.state != state_) ++next.state.changes;
    auto swapped = co_await coordinator_.compare_and_swap(context, options_.group, next);
    if (swapped) {
      has_swapped_ = true;
      co_return learn(next.state);
    }
    // If the response was lost, the next read shows whether the change was applied.
    const Error& error = swapped.error();
    const bool is_retryable =
        error.code() == Code::precondition_failed || error.outcome() == Outcome::unknown;
    if (error.outcome() != Outcome::not_applied) outcome = Outcome::unknown;
    if (!is_retryable || attempt == kMaxAttempts) co_return fail(Error(error).with(outcome));
  }
}

Task<void> PrimaryRole::move(const Context& context, GroupState from, const std::string& to,
                             const MoveOptions& options) {
  const Edit move = [&](GroupState& state) -> Result<void> {
    if (state.epoch == from.epoch + 1 && state.primary == to) return {};
    if (state.epoch != from.epoch || state.lease != from.lease) {
      return already_promoted(state.primary);
    }
    if (state.member(to).is_paused) {
      return fail(Code::precondition_failed, fmt::format("'{}' is paused", to));
    }
    if (options.automatic && state.members != from.members) return members_changed();
    if (options.automatic && state.veto.is_set) return fail(vetoed());
    // The other nodes disconnect from a store that has left, and could not follow that store.
    if (options_.is_shared && from.has(to) && !state.has(to)) return members_changed();
    const bool is_failback = options.automatic && options.kind == MoveKind::switchover;
    if (is_failback && (state.failover_is_paused || !state.member(to).is_displaced))
      return fail(Code::precondition_failed, "an operator has stopped the failback");
    state.count_move(options, world_.wall_now());
    options_.promote(state, to, options.kind);
    if (options.kind == MoveKind::failover && options_.may_hide_changes) state.record_force();
    if (options_.record_move) options_.record_move(state, options);
    return {};
  };
  co_return co_await change(context, move);
}

asio::awaitable<void> PrimaryRole::sleep(const Context& context, Duration interval) {
  // Ignore cancellation and timeouts here, because the caller's loop checks `context`.
  std::ignore = co_await changed_.wait(context, world_.mono_now() + interval);
}

void PrimaryRole::end_reconfiguration() {
  GODWIT_ASSERT(is_reconfiguring_);
  is_reconfiguring_ = false;
  is_draining_ = false;
  if (std::exchange(blocks_writes_, false)) changed_.notify_all();
  availability_.notify_all();
}

PrimaryRole::WriteInFlight::WriteInFlight(PrimaryRole& role, const replica::ClientWrite& write)
    : role_(role), number_(role.next_write_++) {
  ++role_.writes_;
  if (write.is_large()) role_.streamed_.emplace(number_, &write.body()->rest);
}

PrimaryRole::WriteInFlight::~WriteInFlight() {
  GODWIT_ASSERT(role_.writes_ > 0);
  --role_.writes_;
  role_.streamed_.erase(number_);
  if (role_.blocks_writes_ && role_.writes_ == 0) role_.changed_.notify_all();
  if (role_.is_reconfiguring_) role_.availability_.notify_all();
}

Task<void> PrimaryRole::until_no_large_writes(const Context& context) {
  GODWIT_ASSERT(is_reconfiguring_);
  return availability_.wait_until(context, [this] { return streamed_.empty(); });
}

Task<void> PrimaryRole::admit_large_writes(const Context& context, MonoTime latest) {
  GODWIT_ASSERT(is_reconfiguring_);
  constexpr Duration kMinDuration = std::chrono::seconds(1);  // other nodes need a heartbeat
  const auto have_ended = [this, first_new = next_write_] {
    return streamed_.empty() || streamed_.begin()->first >= first_new;
  };
  admits_large_ = true;
  availability_.notify_all();
  const Context limited = context.with_deadline(latest);
  Result<void> waited = co_await context.sleep(kMinDuration);
  if (waited) waited = co_await availability_.wait_until(limited, have_ended);
  admits_large_ = false;
  co_return waited ? waited : context.check();  // reaching `latest` is no error
}

Task<void> PrimaryRole::drain_large_writes(const Context& context, Duration patience) {
  GODWIT_ASSERT(is_reconfiguring_);
  constexpr Duration kInterruptTimeout = std::chrono::seconds(5);
  is_draining_ = true;
  const Context patient = context.with_timeout(patience);
  const Result<void> drained = co_await until_no_large_writes(patient);
  if (drained || !context.check()) co_return drained;
  bool has_interrupted = false;
  for (const auto& [number, body] : streamed_) {
    if (!body->interrupt) continue;
    body->interrupt();
    has_interrupted = true;
  }
  if (!has_interrupted) co_return drained;
  const Context brief = context.with_timeout(kInterruptTimeout);
  co_return co_await until_no_large_writes(brief);
}

Task<void> PrimaryRole::block_writes(const Context& context) {
  GODWIT_ASSERT(is_reconfiguring_);
  blocks_writes_ = true;
  availability_.notify_all();
  return availability_.wait_until(context, [this] { return writes_ == 0; });
}

std::unexpected<Error> members_changed() {
  return fail(Error(Code::precondition_failed, "the in-sync stores have changed in the meantime")
                  .with(Retry::later));
}

Error vetoed() {
  return {Code::precondition_failed,
          "the primary was stopped, and the targets may lack acknowledged writes"};
}

std::unexpected<Error> already_promoted(const std::string& winner) {
  return fail(Code::precondition_failed,
              fmt::format("'{}' has become primary in the meantime", winner));
}

}  // namespace godwit::primary
