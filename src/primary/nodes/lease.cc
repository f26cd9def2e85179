#include "primary/nodes/lease.h"

#include <fmt/core.h>

namespace godwit::log {
namespace {

using namespace std::chrono_literals;

constexpr Duration kRenewalInterval = 500ms;
/// The pace of the calls to a billed coordinator: while a heartbeat is missing, after an error, and
/// otherwise for all nodes together.
constexpr Duration kBilledRenewalInterval = 1s;
constexpr Duration kBilledRetryInterval = 5s;
constexpr Duration kBilledPollInterval = 30s;

bool has_store(const std::list<Member>& stores, const std::string& name) {
  return std::ranges::count(stores, name, &Member::name) > 0;
}

}  // namespace

std::chrono::seconds lease_period(const FailoverConfig& failover) {
  return std::max(3s, std::chrono::ceil<std::chrono::seconds>(failover.detection_window));
}

Lease::Lease(World& world, Parts parts, const Policy& policy, const FailoverConfig& failover)
    : world_(world),
      parts_(std::move(parts)),
      has_quorum_(policy.has_quorum()),
      check_timeout_(failover.check_timeout),
      shortest_period_(lease_period(failover)) {}

std::chrono::seconds Lease::patience() const {
  return std::max(shortest_period_, patience_with(coordinator()));
}

/// Counts the other nodes' stores with a seat, on which all nodes agree whatever their configs.
std::ptrdiff_t Lease::count_seats() const {
  return std::ranges::count_if(parts_.others, &RemoteNode::has_seat);
}

// The primary's side.

bool Lease::is_primary() const {
  return state().epoch > 0 && has_store(parts_.own, state().primary);
}

bool Lease::is_replaced() const { return replaced_ == std::pair(state().epoch, state().lease); }

bool Lease::has_lease() const { return lease_ != 0 && lease_ == state().lease && !is_replaced(); }

Result<void> Lease::check_serving() const {
  const MonoTime now = world_.mono_now();
  const auto follows = [now](const RemoteNode& other) {
    return now < other.contact().follows_until;
  };
  if (is_primary() && !is_replaced() &&
      ((has_lease() && now < lease_until_) || std::ranges::all_of(parts_.others, follows)))
    return {};
  std::string reason =
      state().epoch == 0
          ? "no node knows yet which store is the primary"
          : fmt::format("the primary {} has no lease and cannot reach all other nodes",
                        state().primary);
  if (error_)
    reason +=
        fmt::format("; {}: {}", coordinator().is_billed() ? "witness" : "etcd", error_->message());
  return fail(Error(Code::unavailable, std::move(reason)).with(Outcome::not_applied));
}

bool Lease::is_confirmed(MonoTime time) const {
  const auto vouching = std::ranges::count_if(parts_.others, [time](const RemoteNode& other) {
    return other.has_seat && time < other.contact().vouches_until;
  });
  if (time <= confirmed_ || 2 * vouching >= count_seats()) return true;
  // Only an operator then revokes the lease. With a quorum, that failover can be a safe one.
  return named_in(state()).empty() && (!has_quorum_ || coordinator().is_billed());
}

Task<void> Lease::confirm(const Context& context, MonoTime time) {
  const auto has_turn = [&] { return !is_confirming_ || is_confirmed(time); };
  GODWIT_CO_CHECK(co_await confirmation_.wait_until(context, has_turn));
  if (is_confirmed(time)) co_return Result<void>();
  const MonoTime requested = world_.mono_now();
  const Context limited = context.with_timeout(check_timeout_ + 2 * coordinator().latency());
  is_confirming_ = true;
  Result<void> held = fail(Code::not_found, "the lease has ended");
  if (has_lease()) held = co_await coordinator().check_lease(limited, lease_);
  is_confirming_ = false;
  confirmation_.notify_all();
  if (held) {
    confirmed_ = requested;
    co_return held;
  }
  co_return fail(
      Error(Code::unavailable,
            fmt::format("the primary {} reaches too few nodes and cannot confirm its lease: {}",
                        state().primary, held.error().message()))
          .caused_by(held.error()));
}

/// Returns true if the heartbeats give the primary enough time for a later renewal.
bool Lease::is_quiet() const {
  if (!is_primary()) return primary() != nullptr && silence() < shortest_period_ / 2.0;
  const MonoTime needed = world_.mono_now() + Duration(shortest_period_) / 2;
  return std::ranges::all_of(parts_.others, [needed](const RemoteNode& other) {
    return needed < other.contact().follows_until;
  });
}

/// Returns true if a billed coordinator needs no calls besides the rare reads of the state.
bool Lease::may_rest() const { return is_quiet() && (!has_lease() || period_ == shortest_period_); }

MonoTime Lease::next_call() const {
  const bool lacks_lease = is_primary() && !has_lease() && !is_replacing_;
  if (lacks_lease && !error_) return MonoTime::min();
  if (!coordinator().is_billed()) return called_ + kRenewalInterval;
  if (!may_rest() || lacks_lease) return called_ + kBilledRenewalInterval;
  return called_ +
         (error_ ? kBilledRetryInterval : kBilledPollInterval * (1 + std::ssize(parts_.others)));
}

asio::awaitable<void> Lease::run(Context context) {
  while (context.check()) {
    if (world_.mono_now() < next_call()) {
      std::ignore = co_await changed_.wait(context, world_.mono_now() + kHeartbeatInterval);
      continue;
    }
    called_ = world_.mono_now();
    const Result<void> renewed = co_await renew(context);
    error_ = renewed ? std::nullopt : std::optional(renewed.error());
    parts_.on_change();
  }
}

/// Exchanges the state with the coordinator. The primary also renews or acquires its lease.
Task<void> Lease::renew(const Context& context) {
  if (is_primary() && !has_lease() && !is_replacing_) co_return co_await acquire(context);
  // A slow change of the state must not delay the renewal.
  Result<void> synced;
  TaskGroup syncing(world_.executor());
  const Context limited = context.with_timeout(patience());
  syncing.spawn(store_result(parts_.roles.sync(limited), synced));
  Result<void> extended;
  if (has_lease() && !(coordinator().is_billed() && may_rest()))
    extended = co_await extend(limited);
  co_await syncing.join();
  if (extended || extended.error().code() != Code::not_found)
    co_return extended ? synced : extended;
  lease_ = 0;
  co_return synced;
}

Task<void> Lease::extend(const Context& context) {
  // A long lease delays a failover, so the period grows only when needed.
  const std::chrono::seconds period = is_quiet() ? shortest_period_ : patience();
  const MonoTime end = world_.mono_now() + less_drift(period);
  // The new period can take effect although the response is lost.
  lease_until_ = std::min(lease_until_, end);
  period_ = std::max(period_, period);
  GODWIT_CO_CHECK(co_await coordinator().renew_lease_for(context, lease_, period));
  lease_until_ = end;
  period_ = period;
  parts_.on_change();
  co_return Result<void>();
}

/// The state names the lease, so acquiring it and replacing the primary exclude each other.
Task<void> Lease::acquire(const Context& context) {
  if (!parts_.roles.is_shared()) {
    // Only the other nodes can know that an operator has replaced this primary.
    TaskGroup exchanges(world_.executor());
    for (RemoteNode& other : parts_.others) exchanges.spawn(other.exchange(context));
    co_await exchanges.join();
  }
  const std::chrono::seconds period = is_quiet() ? shortest_period_ : patience();
  const Context limited = context.with_timeout(patience());
  const MonoTime requested = world_.mono_now();
  GODWIT_CO_TRY(const LeaseId lease, co_await coordinator().grant_lease(limited, period));
  const Roles::Edit record = [&](GroupState& state) -> Result<void> {
    if (!has_store(parts_.own, state.primary) || is_replacing_) return {};
    state.lease = lease;
    state.successor.clear();
    return {};
  };
  GODWIT_CO_CHECK(co_await parts_.roles.change(limited, record));
  lease_ = lease;
  lease_until_ = requested + less_drift(period);
  period_ = period;
  co_return Result<void>();
}

// The targets' side.

RemoteNode* Lease::primary() const {
  const auto found = std::ranges::find(parts_.others, state().primary, &RemoteNode::name);
  return found == parts_.others.end() ? nullptr : &*found;
}

Duration Lease::silence() const {
  return world_.mono_now() - std::max(primary()->contact().called, parts_.roles.since());
}

// Refusals alone prove nothing: a live primary behind a firewall may refuse only new connections.
bool Lease::finds_primary_dead() const {
  return primary() != nullptr && primary()->contact().refusals > 1 &&
         silence() >= kSilenceUntilDead;
}

bool Lease::is_primary_dead() const {
  if (!finds_primary_dead() || named_in(state()).empty()) return false;
  // The primary counts the stores with a seat at the other nodes, and this node does the same.
  auto agreeing = std::max<std::ptrdiff_t>(std::ranges::count_if(parts_.own, &Member::has_seat), 1);
  std::ptrdiff_t seats = agreeing;
  const std::string& lost = primary()->options().node;
  for (const RemoteNode& other : parts_.others) {
    if (!other.has_seat || &other == primary() || (!lost.empty() && other.options().node == lost))
      continue;
    ++seats;
    agreeing += static_cast<int>(other.is_responsive() &&
                                 other.contact().state_digest == parts_.roles.digest() &&
                                 other.contact().heartbeat.finds_primary_dead);
  }
  return 2 * agreeing > seats;
}

bool Lease::is_primary_lost() const {
  return state().epoch > 0 && primary() != nullptr &&
         (silence() >= shortest_period_ || is_primary_dead());
}

Task<bool> Lease::depose(const Context& context, bool is_automatic) {
  const GroupState from = state();
  if (!is_automatic) {
    // A primary that was just cut off still trusts its last heartbeats.
    const Duration trusted = kSilenceUntilDead + kHeartbeatInterval - silence();
    if (trusted > Duration()) GODWIT_CO_CHECK(co_await context.sleep(trusted));
  }
  if (from.lease == 0) co_return true;
  const bool revokes = !is_automatic || is_primary_dead();
  if (!revokes && coordinator().is_billed() &&
      world_.mono_now() < checked_ + kBilledRenewalInterval)
    co_return false;
  checked_ = world_.mono_now();
  const Context limited = context.with_timeout(patience());
  Result<void> held;
  if (revokes) {
    held = co_await coordinator().revoke_lease(limited, from.lease);
  } else {
    held = co_await coordinator().check_lease(limited, from.lease);
  }
  if (!held && held.error().code() != Code::not_found) co_return fail(held.error());
  if (held && !revokes) co_return false;
  // The primary does not confirm its lease while another target answers its heartbeats.
  if (held && parts_.others.size() > 1 && !is_primary_dead())
    GODWIT_CO_CHECK(co_await context.sleep(shortest_period_));
  world_.mark(revokes ? "the lease of a primary is revoked" : "the lease of a primary runs out");
  co_return true;
}

Task<void> Lease::replace(const Context& context, const Roles::Edit& edit) {
  const auto before = std::exchange(replaced_, std::pair(state().epoch, state().lease));
  is_replacing_ = true;
  const Context limited = context.with_timeout(patience());
  Result<void> moved = co_await parts_.roles.change(limited, edit);
  is_replacing_ = false;
  if (!moved && moved.error().outcome() == Outcome::not_applied) replaced_ = before;
  wake();
  co_return moved;
}

}  // namespace godwit::log
