#include "primary/serving/monitor.h"

#include <fmt/format.h>

namespace godwit::log {

using namespace std::chrono_literals;

std::string describe_move(const MoveReport& move) {
  constexpr std::size_t kMaxKeys = 20;
  const std::size_t count = move.at_risk.size();
  if (count == 0 && move.exact) return "from " + move.from;
  if (count == 0) return fmt::format("from {0}; writes that only {0} has are at risk", move.from);
  Names keys;
  for (const WriteAtRisk& write : std::span(move.at_risk).first(std::min(count, kMaxKeys)))
    keys.push_back(write.key);
  return fmt::format("from {}; at risk: {} to '{}'{}", move.from,
                     count == 1 ? "a write" : fmt::format("{} writes,", count),
                     fmt::join(keys, "', '"), count > kMaxKeys ? " and others" : "");
}

void Monitor::attach(MemberOptions& store) {
  store.on_health_change = [this] { is_due_.notify_all(); };
  store.take_suspicion = [this] { return writes_.take_suspicion() || reads_.take_suspicion(); };
  store.on_arrival = [this, name = store.replica.store](const std::string& key, const Error* hole) {
    Event event{.type = EventType::write_replicated, .target = name, .key = key};
    if (hole != nullptr) {
      event.type = EventType::write_failed;
      event.message = "the write has left a hole and will be retried: " + hole->to_string();
    }
    events_.emit(std::move(event));
  };
}

asio::awaitable<void> Monitor::run(Context context, ReplicaSet& stores,
                                   std::function<GroupStatus()> status) {
  do {
    const GroupStatus now = status();
    check_primary(now);
    targets_.check(now, limits_);
    targets_.check_held_removals(now.primary, now.removals_held);
    for (const Member* const store : stores.members()) check_displaced(*store);
    failures_.record({"keep up with the clients", ""}, check_speed(now));
  } while (co_await is_due_.wait(context, world_.mono_now() + until_next(world_, 1s)));
}

void Monitor::record_put(const Member& primary, const Result<Receipt>& result) {
  constexpr Duration kOverloadMemory = 3s;
  if (result) return refusal_.reset();
  const Error& error = result.error();
  writes_.record_failure(error);
  if (error.code() == Code::throttled) overloaded_until_ = world_.mono_now() + kOverloadMemory;
  if ((error.code() != Code::no_space && error.code() != Code::permission_denied) ||
      error.where().store != primary.store().identity().url)
    return;
  refusal_ = {refusal_ ? refusal_->since : world_.wall_now(), primary.name(), error.to_string()};
}

void Monitor::add_refusal(GroupStatus& status) const {
  if (refusal_ && refusal_->store == status.primary && !status.refusal) status.refusal = refusal_;
}

void Monitor::check_primary(const GroupStatus& status) {
  if (lost_primary_ != status.primary) lost_primary_.clear();
  const bool was_lost = !lost_primary_.empty();
  if (status.primary_health == (was_lost ? Health::healthy : Health::unhealthy)) {
    lost_primary_ = was_lost ? "" : status.primary;
    events_.emit({.type = was_lost ? EventType::primary_healthy : EventType::primary_unhealthy,
                  .target = status.primary,
                  .message = status.primary_error});
  }
  const std::string& error = status.coordinator_error;
  if (std::exchange(is_coordinator_failing_, !error.empty()) || error.empty()) return;
  events_.emit({.type = EventType::failover_failed,
                .target = status.primary,
                .message = "no failover is possible while the coordinator is failing: " + error});
}

void Monitor::check_displaced(const Member& store) {
  if (!store.is_displaced()) {
    displaced_.erase(store.name());
  } else if (displaced_.insert(store.name()).second) {
    events_.emit({.type = EventType::taken_over,
                  .target = store.name(),
                  .message = store.fault() != nullptr ? store.fault()->to_string() : ""});
  }
}

Result<void> Monitor::check_speed(const GroupStatus& status) const {
  constexpr Duration kMaxWait = 4s;
  // These problems explain a stall, and the status reports them.
  if (status.primary_health == Health::unhealthy || status.refusal) return {};
  if (world_.mono_now() < overloaded_until_)
    return fail(Code::throttled, "the primary is overloaded, so some writes are refused");
  const bool may_await_target =
      status.copies_written > 1U && std::ranges::any_of(status.targets, [](const auto& target) {
        return target.standing == Standing::in_sync && target.lag > 1s;
      });
  if (writes_.stall() >= kMaxWait && !may_await_target)
    return fail(Code::timed_out, "writes get no response");
  if (reads_.stall() >= kMaxWait) return fail(Code::timed_out, "reads get no response");
  return {};
}

}  // namespace godwit::log
