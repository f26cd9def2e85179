#include "primary/failover/primary_monitor.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <tuple>
#include <utility>

#include "base/timestamp.h"

namespace godwit::primary {
namespace {

/// Iterations of the monitor's loop per `check_interval`.
constexpr int kTicksPerInterval = 4;
/// Writes wait this long for missing targets, so a shorter absence is not reported as a refusal.
constexpr Duration kTargetGracePeriod = std::chrono::seconds(5);
/// How long the primary counts as overloaded after a put was throttled.
constexpr Duration kOverloadMemory = std::chrono::seconds(3);

/// Describes a role change for operators, including the writes that may be lost.
std::string describe_move(const MoveReport& move, const GroupState& state,
                          const group::Group& group) {
  constexpr std::size_t kMaxNamedKeys = 20;
  const std::size_t count = move.at_risk.size();
  if (move.sync) {
    return fmt::format("from {}; {} is still syncing and lacks at least {} objects", move.from,
                       move.to, move.lacking);
  }
  if (move.automatic && move.kind == MoveKind::switchover)
    return fmt::format("from {}, by automatic failback", move.from);
  if (count == 0 && move.exact) return "from " + move.from;
  // An automatic failover has checked that it reaches enough targets.
  const bool has_commits = move.automatic ? !state.is_forced : !state.may_lack_commits;
  const Mode mode = group.options().mode;
  if (count == 0 && mode != Mode::async && has_commits && group.status().primary_holes == 0)
    return fmt::format("from {}, with every acknowledged {} write", move.from, to_string(mode));
  if (count == 0) {
    return fmt::format("from {}; writes that no target acknowledged are at risk", move.from);
  }
  std::vector<std::string> keys;
  for (std::size_t i = 0; i < std::min(count, kMaxNamedKeys); ++i) {
    keys.push_back(move.at_risk[i].key);
  }
  return fmt::format("from {}; at risk: {} to '{}'{}", move.from,
                     count == 1 ? "a write" : fmt::format("{} writes,", count),
                     fmt::join(keys, "', '"), count > kMaxNamedKeys ? " and others" : "");
}

/// Returns the error for a failover that the config forbids. A nonzero `wait` is the retry delay.
Error failover_forbidden(std::string reason, Duration wait = Duration::zero()) {
  Error error = Error(Code::precondition_failed, std::move(reason));
  if (wait == Duration::zero()) return error;
  return std::move(error).with_retry_after(std::chrono::ceil<std::chrono::milliseconds>(wait));
}

FailoverHold hold_for(const Error& obstacle, WallTime now) {
  FailoverHold hold{.why = obstacle.message()};
  if (const auto wait = obstacle.retry_after()) hold.until = now + *wait;
  return hold;
}

}  // namespace

asio::awaitable<void> PrimaryMonitor::run(Context context, PrimaryMover& mover) {
  while (context.check()) {
    const MonoTime next =
        node_.world.mono_now() + node_.failover.check_interval / kTicksPerInterval;
    // If another node changed the primary, no MoveReport exists here, so record a minimal one.
    if (!role_.is_reconfiguring()) record_move({.from = monitored_.primary, .exact = true});
    check_primary(context);
    if (!is_lost_) hold_.reset();
    const bool awaits_takeover =
        node_.offer_to_region(node_.detector.is_lost() || node_.detector.catalog_failure());
    if (is_lost_ && !awaits_takeover && !role_.is_reconfiguring())
      co_await fail_over(context, mover);
    // A heartbeat can show that the primary's node has died, which ends the pause early.
    const auto has_died = [this] {
      return !is_lost_ && lease_.locate_primary().remote != nullptr && lease_.is_primary_lost();
    };
    const Context until_next = context.with_deadline(next);
    std::ignore = co_await role_.availability().wait_until(until_next, has_died);
  }
  co_await node_.detector.join();
}

void PrimaryMonitor::record_move(const MoveReport& move) {
  if (is_current()) return;
  const GroupState before = std::exchange(monitored_, role_.state());
  health_ = {};
  is_lost_ = false;
  refusal_.reset();
  hold_.reset();
  if (before.epoch == 0) return;
  health_.record({});  // the new primary was healthy when it was chosen
  if (before.failovers != monitored_.failovers) {
    // A returning node must not raise the alert for an old failover once more.
    if (move.to == monitored_.primary || monitored_.failovers.last >= started_) ++failovers_;
    std::string message = "to " + monitored_.primary;
    if (move.to == monitored_.primary && move.last_cut && !move.is_torn)
      message += "; recovery point: " + timestamp(*move.last_cut);
    emit(EventType::failover_triggered, before.primary, std::move(message));
  }
  emit(EventType::primary_moved, monitored_.primary, describe_move(move, monitored_, node_.group));
}

void PrimaryMonitor::record_put(const Member& primary, const Result<Receipt>& result) {
  if (result) return refusal_.reset();
  const Error& error = result.error();
  if (error.code() == Code::throttled) overloaded_until_ = node_.world.mono_now() + kOverloadMemory;
  if (error.code() != Code::no_space && error.code() != Code::permission_denied) return;
  const bool is_from_store = error.where().store == primary.replica->store().identity().url;
  refusal_ = {.since = refusal_ ? refusal_->since : node_.world.wall_now(),
              .store = is_from_store ? primary.name() : "",
              .why = error.to_string()};
}

std::optional<FailoverHold> PrimaryMonitor::hold() const {
  if (!is_current()) return std::nullopt;
  if (is_lost_ || health_.health() != Health::unhealthy) return hold_;
  if (const Member* const local = lease_.locate_primary().local) {
    const std::optional<Result<void>> probed = node_.detector.last_result();
    if (!probed || !*probed || !local->health.is_broken()) return std::nullopt;
    return FailoverHold{.why = "the primary fails its health check, but still responds to probes"};
  }
  // While the primary's node runs, only that node attempts a failover and records the obstacle.
  if (const auto obstacle = check_failover_policy())
    return hold_for(obstacle->error, node_.world.wall_now());
  std::string why = lease_.node_of(role_.primary()).failover_hold;
  if (why.empty()) return std::nullopt;
  return FailoverHold{.why = std::move(why)};
}

void PrimaryMonitor::add_to(GroupStatus& status) const {
  if (is_current()) {
    status.primary_health = health_.health();
    status.primary_error = health_.last_error();
    status.failover_hold = hold();
  }
  if (status.primary_health == Health::unknown) status.primary_health = lease_.provisional_health();
  const bool is_local = is_current() && lease_.locate_primary().local != nullptr;
  const Result<void> speed = check_speed();
  if (is_local && status.primary_health == Health::healthy && !speed) {
    status.primary_health = Health::degraded;
    status.primary_error = speed.error().message();
  }
  // Silence makes a store lost without the series of errors that `health_` waits for.
  if (is_local && is_lost_ && lease_.is_primary_lost()) status.primary_health = Health::unhealthy;
  status.refusal = refusal_;
  const Duration blocked_for = node_.world.mono_now() - blocked_since_;
  if (!refusal_ && blockage_ && (blockage_->store.empty() || blocked_for >= kTargetGracePeriod)) {
    status.refusal = blockage_;
    status.refusal->since = status.at - blocked_for;
  }
  if (role_.hold())
    status.refusal = {.since = started_,
                      .store = role_.primary(),
                      .why = role_.hold()->message(),
                      .awaits_failover = true};
  const WallTime last_failover = role_.state().failovers.last;
  if (last_failover != WallTime()) status.last_failover = last_failover;
  status.failover_is_paused = role_.state().failover_is_paused;
  if (const auto error = lease_.coordinator_error()) status.coordinator_error = error->to_string();
}

/// Updates the health of the primary and of the coordinator, and decides whether the primary is
/// lost.
void PrimaryMonitor::check_primary(const Context& context) {
  Member* const local = lease_.locate_primary().local;
  if (role_.has_writes()) node_.detector.record_pending_write();
  node_.detector.tick(context, node_.watched_store());
  if (const auto result = lease_.assess_primary()) health_.record(*result);
  check_coordinator();
  check_blockage(local);
  // A full store passes the detector's probes. It is replaced once its health checks fail too.
  const bool rejects_writes =
      local != nullptr && refusal_ && local->health.health() == Health::unhealthy;
  const bool is_lost = lease_.is_primary_lost() || rejects_writes;
  const Result<void> speed = local == nullptr || is_lost ? Result<void>() : check_speed();
  node_.group.replicas().failures().record({"keep up with the clients", ""}, speed);
  if (std::exchange(is_lost_, is_lost) == is_lost) return;
  emit(is_lost ? EventType::primary_unhealthy : EventType::primary_healthy, role_.primary(),
       is_lost ? (rejects_writes ? local->health : health_).last_error() : "");
}

/// Records why no write can commit although the primary's store may work.
void PrimaryMonitor::check_blockage(const Member* local_primary) {
  if (!blockage_) blocked_since_ = node_.world.mono_now();
  blockage_.reset();
  if (local_primary == nullptr) return;
  blockage_ = gate_.refusal(*local_primary);
  if (const std::optional<Error> catalog = node_.detector.catalog_failure()) {
    blockage_ = {.store = "", .why = catalog->to_string()};
  }
}

/// Fails if the local store works but cannot keep up with its clients.
Result<void> PrimaryMonitor::check_speed() const {
  if (node_.world.mono_now() < overloaded_until_) {
    return fail(Code::throttled, "the primary is overloaded, so some writes are refused");
  }
  const group::HealthTracker& store = node_.group.replicas().home().health;
  if (store.health() == Health::unhealthy && !store.is_broken()) return store.check();
  if (node_.detector.throttles_reads()) {
    return fail(Code::throttled, "the primary is throttled, so some reads are refused");
  }
  if (node_.detector.is_slow()) return fail(Code::timed_out, "the primary responds slowly");
  constexpr Duration kMaxWait = std::chrono::seconds(4);
  // A slow target delays a write, and also the reads of that write's key.
  if (node_.group.writes().targets_moved_at() > node_.world.mono_now() - kMaxWait) return {};
  const ProgressMeter& meter = *node_.group.replicas().home().progress;
  const auto is_moving = [&meter] { return meter.is_writing() && meter.stall() < kMaxStall; };
  if (node_.detector.client_writes().stall() >= kMaxWait && !is_moving()) {
    return fail(Code::timed_out, "writes get no response");
  }
  if (node_.detector.client_reads().stall() >= kMaxWait) {
    return fail(Code::timed_out, "reads get no response");
  }
  return {};
}

void PrimaryMonitor::check_coordinator() {
  const bool was_failing = coordinator_health_.health() == Health::unhealthy;
  const std::optional<Error> error = lease_.coordinator_error();
  coordinator_health_.record(error ? std::unexpected(*error) : Result<void>());
  if (was_failing || coordinator_health_.health() != Health::unhealthy) return;
  emit(EventType::failover_failed, role_.primary(),
       "no failover is possible while the coordinator is failing: " +
           coordinator_health_.last_error());
}

Result<void> PrimaryMonitor::check_daily_limit() const {
  using std::chrono::days;
  const FailoverCount& count = role_.state().failovers;
  const WallTime now = node_.world.wall_now();
  const days today = std::chrono::floor<days>(now.time_since_epoch());
  const bool is_same_day = today == std::chrono::floor<days>(count.day.time_since_epoch());
  if (!is_same_day || count.that_day < node_.failover.max_per_day) return {};
  return fail(failover_forbidden(fmt::format("there were {} failovers today", count.that_day),
                                 WallTime(today + days(1)) - now));
}

/// Returns nullopt if automatic failover is enabled and within its rate limits.
std::optional<PrimaryMonitor::Obstacle> PrimaryMonitor::check_failover_policy() const {
  using enum Obstacle::Kind;
  const auto forbid = [](Obstacle::Kind kind, Error error) {
    return Obstacle{kind,
                    std::move(error).with_hint("run `godwit failover` to fail over manually")};
  };
  const GroupState& state = role_.state();
  if (state.veto.is_set) {
    return Obstacle{
        stopped, vetoed().with_hint(
                     "start the primary's daemon, or give up those writes with `godwit failover`")};
  }
  if (!node_.failover.automatic)
    return forbid(disabled, failover_forbidden("automatic failover is off"));
  if (state.failover_is_paused)
    return forbid(paused, failover_forbidden("an operator has paused failovers"));
  if (const auto able = lease_.check_automatic_failover(); !able)
    return forbid(impossible, able.error());
  if (const auto allowed = check_daily_limit(); !allowed)
    return forbid(daily_limit, allowed.error());
  const WallTime last = state.failovers.last;
  const WallTime now = node_.world.wall_now();
  // Ignore the cooldown if the clock went back, or it could block failover for a long time.
  if (now < last || now - last >= node_.failover.cooldown) return std::nullopt;
  return forbid(cooldown, failover_forbidden("the last failover was at " + timestamp(last),
                                             last + node_.failover.cooldown - now));
}

/// Replaces the lost primary, or records in `hold_` why that is not possible.
asio::awaitable<void> PrimaryMonitor::fail_over(const Context& context, PrimaryMover& mover) {
  const std::uint32_t epoch = role_.epoch();
  std::optional<Obstacle> obstacle = check_failover_policy();
  if (!obstacle) {
    const MoveOptions options{.kind = MoveKind::failover, .automatic = true};
    const auto moved = co_await mover.move(context, options);
    if (moved || epoch != role_.epoch() || !context.check()) co_return;
    const Error& error = moved.error();
    // The old primary's lease may be about to expire, so try again at the next check.
    if (error.code() == Code::precondition_failed && error.retry() == Retry::later) co_return;
    obstacle = Obstacle{Obstacle::Kind::failed_attempt, error};
  }
  const Error& error = obstacle->error;
  const HoldCause cause{obstacle->kind, error.code(), error.reason()};
  const bool is_news = !hold_ || cause != hold_cause_;
  hold_ = hold_for(error, node_.world.wall_now());
  hold_cause_ = cause;
  if (is_news) emit(EventType::failover_failed, role_.primary(), error.to_string());
  role_.availability().notify_all();
}

void PrimaryMonitor::emit(EventType type, const std::string& store, std::string message) {
  node_.group.events().emit({.type = type, .target = store, .message = std::move(message)});
}

}  // namespace godwit::primary
