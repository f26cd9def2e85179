#include "primary/primary_role.h"

#include <algorithm>
#include <chrono>
#include <tuple>

namespace godwit::primary {
namespace {

void count(FailoverCount& failovers, WallTime now) {
  const auto today = WallTime(std::chrono::floor<std::chrono::days>(now.time_since_epoch()));
  if (failovers.day != today) failovers = {.day = today};
  failovers.last = now;
  failovers.that_day += 1;
}

/// Orders states totally, so that nodes without etcd agree on the winner of concurrent changes.
auto rank_of(const GroupState& state) {
  return std::tie(state.epoch, state.changes, state.failover_is_paused, state.primary, state.lease,
                  state.fenced, state.failovers.last);
}

}  // namespace

PrimaryRole::PrimaryRole(World& world, Coordinator& coordinator, Options options)
    : world_(world),
      coordinator_(coordinator),
      options_(std::move(options)),
      state_{.primary = options_.first},
      since_(world.mono_now()) {}

Result<void> PrimaryRole::learn(const GroupState& heard) {
  if (heard.epoch == 0 || rank_of(heard) <= rank_of(state_)) return {};
  if (!options_.stores.contains(heard.primary)) {
    return fail(
        Error(Code::not_found, "the primary '" + heard.primary + "' is not in the config")
            .with_hint("add the store to the config; switch over before you remove a primary"));
  }
  const GroupState before = std::exchange(state_, heard);
  // Two nodes without etcd promoted different stores. Start a new epoch for the winner.
  if (state_.epoch == before.epoch && state_.primary != before.primary) ++state_.epoch;
  if (state_.epoch != before.epoch || state_.lease != before.lease) since_ = world_.mono_now();
  if (options_.on_change) options_.on_change(state_);
  if (state_.fenced.contains(before.primary)) give_up();
  wake();
  return {};
}

Task<void> PrimaryRole::sync(const Context& context) {
  const Edit begin = [](GroupState& state) -> Result<void> {
    state.epoch = std::max(state.epoch, 1U);
    return {};
  };
  co_return co_await change(context, begin);
}

Task<void> PrimaryRole::change(const Context& context, const Edit& edit) {
  constexpr int kMaxAttempts = 5;
  for (int tries = 1;; ++tries) {
    GODWIT_CO_TRY(const GroupSnapshot there, co_await coordinator_.read(context, options_.group));
    GODWIT_CO_CHECK(learn(there.state));
    GroupSnapshot next{.state = state_, .revision = there.revision};
    GODWIT_CO_CHECK(edit(next.state));
    if (next.state == there.state) co_return Result<void>();
    if (next.state != state_) ++next.state.changes;
    auto swapped = co_await coordinator_.compare_and_swap(context, options_.group, next);
    if (swapped) co_return learn(next.state);
    // If the response was lost, the next read shows whether the change was applied.
    const Error& error = swapped.error();
    const bool is_open =
        error.code() == Code::precondition_failed || error.outcome() == Outcome::unknown;
    if (!is_open || tries == kMaxAttempts) co_return std::unexpected(error);
  }
}

Task<void> PrimaryRole::move(const Context& context, GroupState from, const std::string& to,
                             MoveKind kind) {
  const Edit move = [&](GroupState& state) -> Result<void> {
    if (state.epoch == from.epoch + 1 && state.primary == to) return {};
    if (state.epoch != from.epoch || state.lease != from.lease) {
      return fail(Code::precondition_failed,
                  "'" + state.primary + "' has become primary in the meantime");
    }
    if (kind == MoveKind::failover) {
      count(state.failovers, world_.wall_now());
      state.fenced = {state.primary};
    }
    state.fenced.erase(to);
    ++state.epoch;
    state.primary = to;
    state.lease = 0;
    return {};
  };
  co_return co_await change(context, move);
}

Task<void> PrimaryRole::until_changed(const Context& context, Duration longest) const {
  const CancelScope either(context, news_.token());
  const MonoTime until = std::min(context.deadline(), world_.mono_now() + longest);
  (void)co_await world_.sleep_until(until, either.context().cancel());
  co_return context.check();
}

Task<void> PrimaryRole::block_writes(const Context& context) {
  is_held_ = true;
  while (writes_ > 0) GODWIT_CO_CHECK(co_await until_changed(context, std::chrono::seconds(1)));
  co_return Result<void>();
}

void PrimaryRole::release_writes() {
  is_held_ = false;
  wake();
}

}  // namespace godwit::primary
