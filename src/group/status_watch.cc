#include "group/status_watch.h"

#include <algorithm>
#include <utility>

#include "base/duration.h"

namespace godwit::group {
namespace {

EventType event_of(Health health) {
  if (health == Health::healthy) return EventType::target_healthy;
  return health == Health::degraded ? EventType::target_degraded : EventType::target_unhealthy;
}

/// Minimum interval between `removals_undone` events. A lifecycle rule can run for hours.
constexpr Duration kBetweenRemovals = std::chrono::minutes(10);

}  // namespace

void StatusWatch::look(const GroupStatus& status, const StatusLimits& limits) {
  for (const TargetStatus& store : status.targets) {
    Seen& seen = seen_[store.name];
    check_health(store, status.at, seen);
    check_undone_removals(store, status.at, seen);
    if (!store.is_known) continue;
    const auto lag = static_cast<std::uint64_t>(store.lag.count());
    if (seen.lag.rings(lag, static_cast<std::uint64_t>(limits.lag.count()))) {
      events_.emit({.type = EventType::lag_exceeded,
                    .target = store.name,
                    .message = format_duration(store.lag)});
    }
    if (seen.queue.rings(store.tasks, limits.queue)) {
      events_.emit({.type = EventType::queue_exceeded,
                    .target = store.name,
                    .message = std::to_string(store.tasks) + " writes are queued"});
    }
  }
}

void StatusWatch::check_health(const TargetStatus& store, WallTime now, Seen& seen) {
  if (store.health == std::exchange(seen.health, store.health)) return;
  if (store.health == Health::unknown) return;
  std::string message = store.last_error;
  if (store.health == Health::healthy) {
    const Duration away = std::max<Duration>(now - seen.unreachable_since, Duration::zero());
    message = seen.unreachable_since == WallTime()
                  ? ""
                  : "the store was unreachable for " + format_duration(away);
    seen.unreachable_since = {};
  } else if (store.health == Health::unhealthy && seen.unreachable_since == WallTime()) {
    seen.unreachable_since = now;
  }
  events_.emit(
      {.type = event_of(store.health), .target = store.name, .message = std::move(message)});
}

void StatusWatch::check_held_removals(const std::string& store, std::uint64_t held) {
  if (std::exchange(seen_[store].has_held, held > 0) || held == 0) return;
  events_.emit({.type = EventType::removals_held,
                .target = store,
                .message =
                    "more than most_removals objects were deleted externally from this store. "
                    "The other stores keep the remaining objects: see `godwit review`"});
}

/// Reports restored objects once their count stops growing, because there may be thousands.
void StatusWatch::check_undone_removals(const TargetStatus& store, WallTime now, Seen& seen) {
  const std::uint64_t put_back = store.counts.put_back;
  const bool grows = put_back != std::exchange(seen.put_back, put_back);
  if (grows || put_back == seen.reported_back || now - seen.reported_at < kBetweenRemovals) return;
  const std::uint64_t count = put_back - std::exchange(seen.reported_back, put_back);
  seen.reported_at = now;
  events_.emit({.type = EventType::removals_undone,
                .target = store.name,
                .message = "another program or an expiry rule removed " + std::to_string(count) +
                           (count == 1 ? " object" : " objects") +
                           ", now restored from another region. To delete an object everywhere, "
                           "delete it through godwit"});
}

}  // namespace godwit::group
