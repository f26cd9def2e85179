#include <algorithm>
#include <chrono>
#include <utility>

#include "base/timestamp.h"
#include "primary/primary_replica.h"

// PrimaryReplica: failure detection and automatic failover.
namespace godwit::primary {
namespace {

/// Iterations of the watch loop per `check_interval`.
constexpr int kTicks = 4;

std::unexpected<Error> not_now(std::string why, Duration pause = Duration::zero()) {
  Error error = Error(Code::precondition_failed, std::move(why))
                    .with_hint("run `godwit failover` to fail over manually");
  if (pause == Duration::zero()) return fail(std::move(error));
  const auto rounded = std::chrono::ceil<std::chrono::milliseconds>(pause);
  return fail(std::move(error).with_retry_after(rounded));
}

}  // namespace

/// Detects failures. The primary's node watches its store, and the other nodes watch that node.
asio::awaitable<void> PrimaryReplica::watch(Context context) {
  while (context.check()) {
    const MonoTime next = world_.mono_now() + options_.failover.check_interval / kTicks;
    if (!is_moving_) note_move("from " + watched_.primary);
    Member* const here = locate().here;
    if (role_.has_writes()) check_.record_use();  // a hung write may be the only sign of use
    check_.tick(context, here != nullptr ? *here : *stores_->replicas().members().front());
    note_health();
    if (options_.has_etcd) note_etcd();
    bool is_lost = here != nullptr ? check_.is_lost() : lease_->is_primary_lost();
    // A full or read-only disk passes the checks, but rejects the marker write.
    if (here != nullptr && refusal_ && here->health.health() == Health::unhealthy) is_lost = true;
    if (std::exchange(is_lost_, is_lost) != is_lost) {
      events().emit({.type = is_lost ? EventType::primary_unhealthy : EventType::primary_healthy,
                     .target = role_.primary(),
                     .message = is_lost ? health_.last_error() : ""});
    }
    if (!is_lost) hold_.reset();
    if (is_lost && !is_moving_) co_await replace_lost(context);
    (void)co_await world_.sleep_until(next, context.cancel());
  }
  co_await check_.join();
}

/// Pings the targets, which may be the only stores that a second daemon reaches (`is_served`).
asio::awaitable<void> PrimaryReplica::ping_targets(Context context) {
  while (context.check()) {
    const MonoTime next = world_.mono_now() + 2 * options_.failover.check_interval;
    (void)co_await unreachable_targets(context);
    (void)co_await world_.sleep_until(next, context.cancel());
  }
}

/// If the primary has changed, on any node, resets the watch state and emits events.
void PrimaryReplica::note_move(const std::string& story) {
  if (watched_.epoch == role_.epoch()) return;
  const GroupState before = std::exchange(watched_, role_.state());
  health_ = {};
  is_lost_ = false;
  refusal_.reset();
  hold_.reset();
  if (before.epoch == 0) return;
  health_.record({});  // the new primary was healthy when it was chosen
  if (before.failovers != watched_.failovers) {
    ++failovers_;
    events().emit({.type = EventType::failover_triggered,
                   .target = before.primary,
                   .message = "to " + watched_.primary});
  }
  events().emit({.type = EventType::primary_moved, .target = watched_.primary, .message = story});
}

void PrimaryReplica::note_health() {
  const std::optional<Result<void>>& own = check_.last_result();
  if (lease_) {
    const Health health = stores_->replicas().members().front()->health.health();
    lease_->set_store_reachable(own && *own &&
                                (health == Health::healthy || health == Health::degraded));
  }
  const auto* const other = lease_ ? lease_->find(role_.primary()) : nullptr;
  Result<void> well = stores_->replicas().check_membership();
  if (well) well = check_serving();
  if (well && other == nullptr) {
    if (!own) return;
    well = *own;
    // The store responds, but may have been replaced or may reject the marker write.
    const HealthTracker& store = locate().here->health;
    if (well && store.health() == Health::unhealthy)
      well = fail(Code::unavailable, store.last_error());
  } else if (well && !(other->heard.store_is_reachable && other->heard.is_serving)) {
    const std::string why =
        other->heard.is_serving ? "the primary's store is not healthy" : "the primary has no lease";
    well = fail(Code::unavailable, why);
  }
  // Ignore failures at first, because nodes need a moment to connect.
  const bool is_early =
      lease_ && world_.mono_now() < role_.since() + options_.failover.check_timeout;
  if (well || !is_early) health_.record(well);
}

void PrimaryReplica::note_etcd() {
  const bool was_unreachable = etcd_health_.health() == Health::unhealthy;
  etcd_health_.record(lease_->trouble() ? std::unexpected(*lease_->trouble()) : Result<void>());
  if (was_unreachable || etcd_health_.health() != Health::unhealthy) return;
  events().emit(
      {.type = EventType::failover_failed,
       .target = role_.primary(),
       .message = "no failover is possible while etcd is failing: " + etcd_health_.last_error()});
}

/// Checks that automatic failover is enabled and within its rate limits.
Result<void> PrimaryReplica::may_fail_over() const {
  const FailoverConfig& config = options_.failover;
  if (!config.automatic) return not_now("automatic failover is off");
  if (role_.state().failover_is_paused) return not_now("an operator has paused failovers");
  if (lease_ && !options_.has_etcd) return not_now("the group has no etcd");
  // The nodes of a new group start one by one, so the primary may simply not be up yet.
  if (lease_ && role_.epoch() <= 1 && role_.state().lease == 0)
    return not_now("the group has not finished its first start");
  const FailoverCount& count = role_.state().failovers;
  const WallTime now = world_.wall_now();
  const auto today = std::chrono::floor<std::chrono::days>(now.time_since_epoch());
  const bool same_day =
      today == std::chrono::floor<std::chrono::days>(count.day.time_since_epoch());
  if (same_day && count.that_day >= config.most_per_day) {
    const Duration left = WallTime(today + std::chrono::days(1)) - now;
    return not_now("there were " + std::to_string(count.that_day) + " failovers today", left);
  }
  // Ignore the cooldown if the clock went back, or it could block failover for a long time.
  if (now < count.last || now - count.last >= config.cooldown) return {};
  return not_now("the last failover was at " + timestamp(count.last),
                 count.last + config.cooldown - now);
}

asio::awaitable<void> PrimaryReplica::replace_lost(const Context& context) {
  const std::uint32_t epoch = role_.epoch();
  Result<void> replaced = may_fail_over();
  if (replaced) {
    const MoveOptions options{.kind = MoveKind::failover, .automatic = true};
    const auto moved = co_await move_primary(context, options);
    if (moved || epoch != role_.epoch() || !context.check()) co_return;
    const Error& error = moved.error();
    // The lease may be about to expire. See PrimaryLease::replace_primary.
    if (error.code() == Code::precondition_failed && error.retry() == Retry::later) co_return;
    replaced = std::unexpected(error);
  }
  const Error& why = replaced.error();
  if (!hold_ || hold_->why != why.message()) {
    events().emit({.type = EventType::failover_failed,
                   .target = role_.primary(),
                   .message = why.to_string()});
  }
  hold_ = {.why = why.message(), .until = {}};
  if (const auto pause = why.retry_after()) hold_->until = world_.wall_now() + *pause;
}

}  // namespace godwit::primary
