#include "replication/primary_watch.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "base/timestamp.h"
#include "replication/tenure.h"
#include "replication/versioned.h"

namespace godwit::replication {
namespace {

std::unexpected<Error> not_now(std::string why, Duration pause = Duration::zero()) {
  Error error = Error(Code::precondition_failed, std::move(why))
                    .with_hint("`godwit failover` moves the primary by hand");
  if (pause == Duration::zero()) return fail(std::move(error));
  const auto rounded = std::chrono::ceil<std::chrono::milliseconds>(pause);
  return fail(std::move(error).with_retry_after(rounded));
}

/// "2026-11-21 21:00:38Z"
std::string time_of_day(WallTime time) {
  std::string text = timestamp(time);
  return text.substr(0, text.find('T')) + " " + text.substr(text.find('T') + 1, 8) + "Z";
}

}  // namespace

asio::awaitable<void> PrimaryWatch::stop() {
  stop_.cancel();
  co_await tasks_.join();
}

asio::awaitable<void> PrimaryWatch::watch() {
  const Context context = this->context();
  const FailoverConfig& config = engine_.config.failover;
  const auto known = co_await coordinator_.read(context, engine_.config.name);
  if (known) engine_.failover_is_paused = known->state.failover_is_paused;
  while (!context.cancel().cancelled()) {
    const MonoTime begun = engine_.world.mono_now();
    co_await check();
    if (engine_.tenure.successor()) co_return co_await give_way();
    co_await take_back();
    tell_health();
    if (is_lost() && engine_.gate.is_open()) {
      auto replaced = co_await may_fail_over();
      if (replaced) replaced = co_await fail_over();
      if (!replaced) tell_why_not(replaced.error());
    }
    if (failures_ > 0) {
      // One that hung has waited long enough.
      const MonoTime next = begun + config.check_interval / 2;
      (void)co_await engine_.world.sleep_until(next, context.cancel());
    } else {
      co_await engine_.activity.rest(context, config.check_interval);
    }
  }
}

asio::awaitable<void> PrimaryWatch::check() {
  const MonoTime begun = engine_.world.mono_now();
  const std::uint32_t epoch = engine_.epoch;
  const Context patient = context().with_timeout(engine_.config.failover.check_timeout);
  const auto itself = co_await look_at_primary(patient, engine_);
  bool well = itself && *itself;
  is_another_ = itself && !*itself;
  if (well && !engine_.primary_is_marked) {
    // It did not answer when the group was opened.
    const auto claimed = co_await claim_primary(context(), engine_, coordinator_);
    well = claimed && *claimed;
  }
  if (epoch != engine_.epoch || context().cancel().cancelled()) co_return;
  if (well) {
    engine_.primary_health.success();
    engine_.primary_answered = engine_.world.mono_now();
    engine_.primary_round_trip.add(engine_.primary_answered - begun);
    failures_ = 0;
    co_return co_await mark_now_and_then();
  }
  engine_.primary_health.failure();
  const auto& refusal = engine_.tenure.refusal;
  if (!itself) {
    last_error_ = itself.error().to_string();
  } else if (is_another_ || !refusal) {
    last_error_ = "it is another place than it was";
  } else {
    last_error_ = refusal->why.to_string();
  }
  if (failures_++ == 0) first_failure_ = begun;
}

/// What is here to be delivered is no longer the truth.
asio::awaitable<void> PrimaryWatch::give_way() {
  engine_.events.emit({.type = EventType::taken_over, .message = *engine_.tenure.successor()});
  engine_.writes.cancel();
  co_await engine_.gate.drained();
  co_await background_.stop();
  (void)co_await tell_successor(context(), engine_);
}

/// What the primary has acknowledged and does not have: a target has it. The node before has
/// written over it after its end, or the primary was another place for a while.
asio::awaitable<void> PrimaryWatch::take_back() {
  if (engine_.tenure.was_elsewhere) {
    // At once: whoever opens the group next must know of it.
    if (!co_await mover_.fence_all(context()) || failures_ > 0) co_return;
    engine_.world.mark("a primary is back that was another place for a while");
    engine_.tenure.was_elsewhere = false;
    engine_.tenure.owes_comparison = true;
  }
  const auto is_busy = [this](const auto& each) {
    const auto* queue = engine_.journal.target(each.first);
    return queue != nullptr && queue->must_compare();
  };
  if (!engine_.tenure.owes_comparison || std::ranges::any_of(engine_.targets, is_busy)) co_return;
  std::vector<std::string> names;
  for (const auto& [name, target] : engine_.targets) names.push_back(name);
  for (const std::string& name : names) {
    if (!co_await engine_.journal.owe_comparison(name)) co_return;
  }
  engine_.world.mark("what a node wrote after its end is looked for");
  engine_.tenure.owes_comparison = false;
  engine_.changed.notify_all();
}

/// While the group writes. It is only after the primary has taken it that others hear of it.
asio::awaitable<void> PrimaryWatch::mark_now_and_then() {
  const HybridTime written = engine_.clock.last();
  const MonoTime now = engine_.world.mono_now();
  const Marker marker = engine_.marker_of(engine_.config.primary);
  const bool is_news = written != marked_for_ || marker.fenced != marked_fenced_;
  if (!is_news || now < next_mark_ || !engine_.gate.is_open()) co_return;
  next_mark_ = now + engine_.config.health_check_interval;
  const std::uint32_t epoch = engine_.epoch;
  const Context patient = context().with_timeout(engine_.config.failover.check_timeout);
  const std::optional<Marker> there;  // `check` has just seen that it is ours
  const auto marked =
      co_await put_next_marker(patient, engine_.markers, *engine_.primary, marker, there);
  if (!marked || epoch != engine_.epoch) co_return;
  marked_for_ = written;
  marked_fenced_ = marker.fenced;
}

bool PrimaryWatch::is_lost() const {
  MonoTime silent_since = first_failure_;
  if (!is_another_) silent_since = std::max(silent_since, engine_.primary_answered);
  return failures_ >= kChecks &&
         engine_.world.mono_now() - silent_since >= engine_.config.failover.detection_window;
}

/// Told once, until it answers again, or another one is primary.
void PrimaryWatch::tell_health() {
  const bool lost = is_lost();
  if (lost == std::exchange(is_told_lost_, lost)) return;
  why_not_.clear();
  engine_.failover_hold.reset();
  engine_.events.emit({.type = lost ? EventType::primary_unhealthy : EventType::primary_healthy,
                       .target = engine_.config.primary,
                       .message = lost ? last_error_ : ""});
}

/// Each reason once.
void PrimaryWatch::tell_why_not(const Error& error) {
  if (context().cancel().cancelled()) return;
  engine_.failover_hold = {.why = error.message(), .until = {}};
  if (error.retry_after()) {
    engine_.failover_hold->until = engine_.world.wall_now() + *error.retry_after();
  }
  std::string why = error.to_string();
  if (why == std::exchange(why_not_, why)) return;
  engine_.events.emit({.type = EventType::failover_failed,
                       .target = engine_.config.primary,
                       .message = std::move(why)});
}

/// It is wanted, and the limits leave room for one more. Failure: the reason why not.
Task<void> PrimaryWatch::may_fail_over() {
  const FailoverConfig& config = engine_.config.failover;
  if (!config.automatic) co_return not_now("automatic failover is off");
  if (engine_.failover_is_paused) co_return not_now("an operator has paused failovers");
  if (engine_.tenure.is_contested) co_return not_now("another node may serve the group");
  GODWIT_CO_TRY(const auto snapshot, co_await coordinator_.read(context(), engine_.config.name));
  const FailoverCount& count = snapshot.state.failovers;
  const WallTime now = engine_.world.wall_now();
  const auto today = std::chrono::floor<std::chrono::days>(now.time_since_epoch());
  const bool same_day =
      today == std::chrono::floor<std::chrono::days>(count.day.time_since_epoch());
  if (same_day && count.that_day >= config.most_per_day) {
    const Duration left = WallTime(today + std::chrono::days(1)) - now;
    co_return not_now("there were " + std::to_string(count.that_day) + " failovers today", left);
  }
  // A clock that went back would hold it up for long.
  if (now < count.last || now - count.last >= config.cooldown) co_return Result<void>();
  co_return not_now("the last failover was at " + time_of_day(count.last),
                    count.last + config.cooldown - now);
}

Task<void> PrimaryWatch::note(const Context& context, Failovers wanted) {
  const std::string& group = engine_.config.name;
  const bool is_paused = wanted == Failovers::paused;
  GODWIT_CO_TRY(GroupSnapshot snapshot, co_await coordinator_.read(context, group));
  snapshot.state.failover_is_paused = is_paused;
  GODWIT_CO_CHECK(co_await coordinator_.compare_and_swap(context, group, snapshot));
  engine_.failover_is_paused = is_paused;
  co_return Result<void>();
}

Task<void> PrimaryWatch::fail_over() {
  const bool anyone = co_await ask_targets();
  if (!is_lost()) co_return Result<void>();
  if (!anyone) co_return not_now("no target answers either");
  const MoveOptions options{.kind = MoveKind::failover, .automatic = true};
  const Context patient = context().with_timeout(engine_.config.health_check_timeout * 6);
  GODWIT_CO_CHECK(co_await mover_.move(patient, options));
  failures_ = 0;
  engine_.failover_hold.reset();
  co_return Result<void>();
}

/// They were asked a while ago: whoever does not answer now is no candidate. True if anyone does.
asio::awaitable<bool> PrimaryWatch::ask_targets() {
  std::vector<std::string> names;
  for (const auto& [name, target] : engine_.targets) {
    if (target->is_served()) names.push_back(name);
  }
  bool anyone = false;
  for (const std::string& name : names) {
    auto found = engine_.targets.find(name);
    if (found == engine_.targets.end()) continue;
    const bool well = co_await answers(found->second->store.get());
    anyone = anyone || well;
    found = engine_.targets.find(name);
    if (well || found == engine_.targets.end() || context().cancel().cancelled()) continue;
    for (int i = 0; i < Detector::kFailures; ++i) found->second->detector.failure();
  }
  co_return anyone;
}

asio::awaitable<bool> PrimaryWatch::answers(Store* store) {
  const Context patient = context().with_timeout(engine_.config.failover.check_timeout);
  const std::string key(kMarkerKey);
  const auto seen = co_await look(patient, *store, key);
  // A place without it is not the one that it was: emptied, or a disk that is not mounted.
  co_return seen && *seen;
}

}  // namespace godwit::replication
