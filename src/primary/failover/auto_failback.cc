#include "primary/failover/auto_failback.h"

#include <algorithm>

#include "primary/role/members.h"

namespace godwit::primary {
namespace {

constexpr Duration kFailbackCheckInterval = std::chrono::seconds(1);
/// Limits each step of an attempt. It is short because the steps delay writes, and also a failover.
constexpr Duration kFailbackPatience = std::chrono::seconds(4);
constexpr Duration kFailbackTimeout = 4 * kFailbackPatience;
constexpr Duration kFailbackRetryInterval = std::chrono::minutes(1);

std::uint64_t holes_at(const GroupStatus& stores, const std::string& store) {
  const auto found = std::ranges::find(stores.targets, store, &TargetStatus::name);
  return found == stores.targets.end() ? 0 : found->holes;
}

}  // namespace

asio::awaitable<void> AutoFailback::run(Context context) {
  while (node_.failover.failback == Failback::automatic && context.check()) {
    if (auto streak = current_streak(); streak != streak_) {
      streak_ = std::move(streak);
      next_attempt_ = node_.world.mono_now() + wait();
      obstacle_.clear();
    }
    const bool is_due = streak_ && node_.world.mono_now() >= next_attempt_;
    if (is_due && !state_.failover_is_paused && !node_.role.is_reconfiguring()) {
      const Result<void> moved = co_await attempt(context);
      if (!context.check()) break;
      node_.group.replicas().failures().report({"fail back", home_}, moved);
      obstacle_ = moved ? "" : moved.error().message();
      next_attempt_ = node_.world.mono_now() + kFailbackRetryInterval;
    }
    co_await node_.role.sleep(context, kFailbackCheckInterval);
  }
}

std::optional<PendingFailback> AutoFailback::status() const {
  if (!is_pending()) return std::nullopt;
  return PendingFailback{.wait = wait(), .obstacle = obstacle_};
}

bool AutoFailback::is_pending() const {
  const MemberState& home = state_.member(home_);
  return node_.failover.failback == Failback::automatic && home.is_displaced && !home.is_leaving;
}

Duration AutoFailback::wait() const { return state_.failbacks.wait(node_.failover.cooldown); }

/// Returns nullopt unless this node serves the primary, and the configured primary is ready.
std::optional<AutoFailback::Streak> AutoFailback::current_streak() const {
  const ReplicaSet& replicas = node_.group.replicas();
  const replica::Peer* const home = replicas.peer(home_);
  if (!is_pending() || home == nullptr || lease_.locate_primary().local == nullptr)
    return std::nullopt;
  if (!state_.member(home_).is_in_sync() || !home->has_synced() || is_lost(replicas, lease_, *home))
    return std::nullopt;
  return Streak{.store = home_, .epoch = state_.epoch, .restarts = lease_.node_of(home_).restarts};
}

Task<void> AutoFailback::attempt(const Context& context) {
  // A store that has failed before must not become a primary that nothing would replace.
  GODWIT_CO_CHECK(monitor_.check_daily_limit());
  // The failback must not make more objects depend on a target.
  const GroupStatus stores = node_.group.status();
  if (holes_at(stores, home_) > stores.primary_holes)
    co_return fail(Code::precondition_failed, home_ + " has refused objects; see `godwit review`");
  // An idle group rarely calls its witness, so test the coordinator before any write is delayed.
  const Context brief = context.with_timeout(kFailbackPatience);
  GODWIT_CO_CHECK(co_await node_.role.sync(brief));
  if (current_streak() != streak_) co_return members_changed();
  GODWIT_CO_CHECK(lease_.check_serving());

  const MoveOptions options{.to = home_, .automatic = true, .patience = kFailbackPatience};
  const Duration for_command = node_.may_move ? node_.failover.command_timeout : Duration();
  const Context limited = context.with_timeout(kFailbackTimeout + for_command);
  GODWIT_CO_CHECK(co_await mover_.move(limited, options));
  node_.world.mark("the primary fails back");
  co_return Result<void>();
}

}  // namespace godwit::primary
