#include "primary/stale_targets.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include <fmt/format.h>
#include <vector>
#include "primary/write_fence.h"

namespace godwit::primary {
namespace {

/// Intervals between checks while a store is behind, and otherwise.
constexpr Duration kReleaseInterval = std::chrono::milliseconds(100);
constexpr Duration kIdleReleaseInterval = std::chrono::seconds(5);

constexpr Duration kReleaseTimeout = std::chrono::seconds(2);

/// Shows in `status` which targets cannot replace the primary. A former primary has its own report.
void report_stale_targets(const LocalNode& node, bool is_primary) {
  const GroupState& state = node.role.state();
  std::vector<std::string> stale;
  for (const replica::Peer* const peer : node.group.replicas().peers()) {
    const std::string& name = peer->name();
    if (is_primary && state.behind.contains(name) && !state.fenced.contains(name))
      stale.push_back(name);
  }
  Result<void> promotable;
  if (!stale.empty()) {
    promotable = fail(Code::unavailable,
                      fmt::format("{} may lack a change of an access key, a bucket or a lock",
                                  fmt::join(stale, " and ")));
  }
  node.group.replicas().failures().record({"fail over to every target", ""}, promotable);
}

}  // namespace

Task<void> StaleTargets::record(const Context& context, const Member& primary) {
  const std::uint32_t epoch = node_.role.epoch();
  GODWIT_CO_TRY(const KeyLocks::Held held, co_await changing_.acquire(context, ""));
  epoch_ = epoch;
  missed_ = begun_writes(primary);

  const PrimaryRole::Edit add_targets = [&](GroupState& state) -> Result<void> {
    if (state.epoch != epoch || state.primary != primary.name()) return fail(primary_changed());
    for (const replica::Peer* const peer : node_.group.replicas().peers()) {
      if (peer->name() != state.primary) state.behind.insert(peer->name());
    }
    // Any change makes the compare-and-swap of an earlier release fail.
    if (is_release_in_doubt_) ++state.changes;
    return {};
  };
  GroupState wanted = node_.role.state();
  GODWIT_CO_CHECK(add_targets(wanted));
  if (wanted == node_.role.state()) co_return Result<void>();

  node_.world.mark("the targets are recorded as behind");
  GODWIT_CO_CHECK(co_await node_.role.change(context, add_targets));
  is_release_in_doubt_ = false;
  co_return Result<void>();
}

asio::awaitable<void> StaleTargets::run(Context context) {
  while (context.check()) {
    const Member* const primary = lease_.locate_primary().local;
    const GroupState& state = node_.role.state();
    const bool has_work = primary != nullptr && (!state.behind.empty() || state.is_forced);
    if (has_work) {
      // After an error, the next round retries. `status` reports a failing coordinator.
      std::ignore = co_await release(context, *primary);
    }
    report_stale_targets(node_, primary != nullptr);
    co_await node_.role.sleep(context, has_work ? kReleaseInterval : kIdleReleaseInterval);
  }
}

Task<void> StaleTargets::release(const Context& context, const Member& primary) {
  const std::uint32_t epoch = node_.role.epoch();
  const Context limited = context.with_timeout(kReleaseTimeout);
  GODWIT_CO_TRY(const KeyLocks::Held held, co_await changing_.acquire(limited, ""));
  if (std::exchange(epoch_, epoch) != epoch) missed_ = begun_writes(primary);
  if (released(node_.role.state()) == node_.role.state()) co_return Result<void>();

  const PrimaryRole::Edit remove_targets = [&](GroupState& state) -> Result<void> {
    if (state.epoch == epoch) state = released(std::move(state));
    return {};
  };
  Result<void> changed = co_await node_.role.change(limited, remove_targets);
  if (!changed && changed.error().outcome() != Outcome::not_applied) is_release_in_doubt_ = true;
  co_return changed;
}

/// Returns `state` without the stores that have caught up.
GroupState StaleTargets::released(GroupState state) {
  const std::vector<replica::Peer*> unmerged = takeover_.unmerged();
  state.is_forced = !unmerged.empty() && takeover_.is_forced();
  for (const replica::Peer* const peer : node_.group.replicas().peers()) {
    const bool has_rejoined =
        !state.fenced.contains(peer->name()) && std::ranges::count(unmerged, peer) == 0;
    const bool has_writes = peer->self().id != 0 && peer->self().clock.covers(missed_);
    if (has_rejoined && has_writes) state.behind.erase(peer->name());
  }
  return state;
}

}  // namespace godwit::primary
