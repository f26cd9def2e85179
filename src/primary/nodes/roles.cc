#include "primary/nodes/roles.h"

#include "base/crc.h"
#include "coordination/group_file.h"

namespace godwit::log {
namespace {

/// Orders states totally, so that nodes without a shared coordinator agree on concurrent changes.
auto rank_of(const GroupState& state) {
  return std::tie(state.epoch, state.log_epoch, state.changes, state.primary, state.lease,
                  state.failover_is_paused, state.members, state.successor, state.wanted);
}

}  // namespace

Names named_in(const GroupState& state) {
  Names named;
  for (const MemberState& member : state.members) {
    if (member.is_in_sync() && member.name != state.primary) named.push_back(member.name);
  }
  return named;
}

void set_named(GroupState& state, const Names& named) {
  for (MemberState& member : state.members) {
    if (member.standing == Standing::joining) continue;
    const bool is_in_sync = member.name == state.primary || has_name(named, member.name);
    member.standing = is_in_sync ? Standing::in_sync : Standing::behind;
  }
}

bool has_seat_in(const GroupState& state, const std::string& store) {
  return store == state.primary || state.member(store).standing != Standing::joining;
}

void set_seat_in(GroupState& state, const std::string& store, bool has_seat) {
  if (!has_seat) {
    state.edit(store).standing = Standing::joining;
  } else if (state.member(store).standing == Standing::joining) {
    state.edit(store).standing = Standing::behind;
  }
}

Roles::Roles(World& world, Coordinator& coordinator, Options options)
    : world_(world),
      coordinator_(coordinator),
      options_(std::move(options)),
      state_{.primary = options_.first_primary},
      since_(world.mono_now()),
      turn_(world) {}

Appointment Roles::appointment() const {
  return {state_.primary,          named_in(state_),
          state_.log_epoch,        state_.inherits_commits,
          state_.may_lack_commits, state_.inherits_commits && state_.is_forced};
}

void Roles::learn_incidents(std::span<const Incident> incidents) {
  if (merge_incidents(state_.incidents, incidents))
    digest_ = crc32c(as_bytes(encode_group_state(state_)));
}

void Roles::learn(const GroupState& state) {
  learn_incidents(state.incidents);
  if (state.epoch == 0) return;
  const bool is_later = rank_of(state) > rank_of(state_);
  const bool is_same_term = state.epoch == state_.epoch && state.primary == state_.primary;
  if (!is_later && (!is_same_term || state.veto <= state_.veto)) return;
  GroupState next = is_later ? state : state_;
  if (is_same_term) next.veto = std::max(state.veto, state_.veto);
  // Two nodes without a shared coordinator have promoted different stores.
  if (state.epoch == state_.epoch && !is_same_term) ++next.epoch;
  adopt(std::move(next));
}

void Roles::set_veto(bool is_set) {
  GroupState next = state_;
  next.veto = {state_.veto.changes + 1, is_set};
  adopt(std::move(next));
}

void Roles::adopt(GroupState state) {
  const GroupState before = std::exchange(state_, std::move(state));
  state_.incidents = before.incidents;
  digest_ = crc32c(as_bytes(encode_group_state(state_)));
  if (state_.epoch != before.epoch || state_.lease != before.lease) since_ = world_.mono_now();
  if (state_.epoch != before.epoch) std::exchange(move_, {}).cancel();
  options_.on_change(before);
}

Task<void> Roles::sync(const Context& context) {
  const Edit begin = [](GroupState& state) -> Result<void> {
    state.epoch = std::max(state.epoch, 1U);
    return {};
  };
  co_return co_await change(context, begin);
}

Task<void> Roles::change(const Context& context, const Edit& edit) {
  constexpr int kMaxAttempts = 5;
  const Result<KeyLocks::Held> turn = co_await turn_.acquire(context, {});
  if (!turn) co_return fail(Error(turn.error()).with(Outcome::not_applied));
  bool may_have_applied = false;
  for (int attempts = 1;; ++attempts) {
    const bool was_cached = stored_.has_value();
    Result<void> changed = co_await attempt(context, edit);
    if (changed) co_return changed;
    const bool is_unknown = changed.error().outcome() != Outcome::not_applied;
    const bool is_outdated = !stored_ && (was_cached || is_unknown ||
                                          changed.error().code() == Code::precondition_failed);
    may_have_applied |= is_unknown;
    if (is_outdated && attempts < kMaxAttempts && context.check()) continue;
    co_return fail(std::move(changed).error().with(may_have_applied ? Outcome::unknown
                                                                    : Outcome::not_applied));
  }
}

/// Forgets `stored_` if another attempt could end differently.
Task<void> Roles::attempt(const Context& context, const Edit& edit) {
  const auto refuse = [](Error error) { return fail(std::move(error).with(Outcome::not_applied)); };
  GroupSnapshot next{state_};
  const bool is_change = edit(next.state) && next.state != state_;
  // Only a successful compare-and-swap proves that the cached state was the latest.
  if (!stored_ || !is_change || rank_of(stored_->state) != rank_of(state_)) {
    stored_.reset();
    Result<GroupSnapshot> read = co_await coordinator_.read(context, options_.group);
    if (!read) co_return refuse(std::move(read).error());
    stored_ = *std::move(read);
    learn(stored_->state);
    next.state = state_;
    if (Result<void> edited = edit(next.state); !edited)
      co_return refuse(std::move(edited).error());
  }
  // At a slow coordinator, a write would delay the lease, so incidents await the next change.
  GroupState stored = stored_->state;
  if (coordinator_.latency() > std::chrono::milliseconds(500))
    stored.incidents = next.state.incidents;
  if (next.state == stored && !is_unsure_) co_return Result<void>();
  if (next.state != state_ || is_unsure_) ++next.state.changes;
  next.revision = std::exchange(stored_, std::nullopt)->revision;
  const Result<std::uint64_t> revision =
      co_await coordinator_.compare_and_swap(context, options_.group, next);
  if (!revision) {
    const bool is_refused = revision.error().code() == Code::precondition_failed ||
                            revision.error().outcome() == Outcome::not_applied;
    is_unsure_ |= !is_refused;
    co_return fail(
        Error(revision.error()).with(is_refused ? Outcome::not_applied : Outcome::unknown));
  }
  is_unsure_ = false;
  stored_ = {next.state, *revision};
  learn(next.state);
  co_return Result<void>();
}

}  // namespace godwit::log
