#include "group/status_watch.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/duration.h"

namespace godwit::group {
namespace {

EventType event_of(Health health) {
  if (health == Health::healthy) return EventType::target_healthy;
  return health == Health::degraded ? EventType::target_degraded : EventType::target_unhealthy;
}

/// Rate limit for events about restoring externally deleted objects: such deletes can last hours.
constexpr Duration kMinUndoneInterval = std::chrono::minutes(10);

}  // namespace

void StatusWatch::check(const GroupStatus& status, const StatusLimits& limits) {
  for (const TargetStatus& store : status.targets) {
    StoreState& state = stores_[store.name];
    check_health(store, status.at, state);
    check_undone_removals(store, status.at, state);
    if (!store.is_known) continue;
    const auto lag = static_cast<std::uint64_t>(store.lag.count());
    if (state.lag.fires(lag, static_cast<std::uint64_t>(limits.lag.count()))) {
      events_.emit({.type = EventType::lag_exceeded,
                    .target = store.name,
                    .message = format_duration(store.lag)});
    }
    if (state.queue.fires(store.tasks, limits.queue)) {
      events_.emit({.type = EventType::queue_exceeded,
                    .target = store.name,
                    .message = fmt::format("{} writes are queued", store.tasks)});
    }
  }
}

void StatusWatch::check_health(const TargetStatus& store, WallTime now, StoreState& state) {
  if (store.health == std::exchange(state.health, store.health)) return;
  if (store.health == Health::unknown) return;
  std::string message = store.last_error;
  if (store.health == Health::healthy) {
    const Duration outage = std::max<Duration>(now - state.unreachable_since, Duration::zero());
    message = state.unreachable_since == WallTime()
                  ? ""
                  : "the store was unreachable for " + format_duration(outage);
    state.unreachable_since = {};
  } else if (store.health == Health::unhealthy && state.unreachable_since == WallTime()) {
    state.unreachable_since = now;
  }
  events_.emit(
      {.type = event_of(store.health), .target = store.name, .message = std::move(message)});
}

void StatusWatch::check_held_removals(const std::string& store, std::uint64_t held) {
  if (std::exchange(stores_[store].has_held, held > 0) || held == 0) return;
  events_.emit(
      {.type = EventType::removals_held,
       .target = store,
       .message = "more than max_deletes_per_hour objects were deleted externally from this store. "
                  "The other stores keep the remaining objects: see `godwit review`"});
}

/// Emits one event for externally deleted objects that were restored, once the count stops growing.
void StatusWatch::check_undone_removals(const TargetStatus& store, WallTime now,
                                        StoreState& state) {
  const std::uint64_t put_back = store.counts.put_back;
  const bool grows = put_back != std::exchange(state.put_back, put_back);
  if (grows || put_back == state.reported_put_back || now - state.reported_at < kMinUndoneInterval)
    return;
  const std::uint64_t count = put_back - std::exchange(state.reported_put_back, put_back);
  state.reported_at = now;
  events_.emit({.type = EventType::removals_undone,
                .target = store.name,
                .message = fmt::format(
                    "another program or an expiry rule removed {} {}, now restored from another "
                    "region. To delete an object everywhere, delete it through godwit",
                    count, count == 1 ? "object" : "objects")});
}

}  // namespace godwit::group
