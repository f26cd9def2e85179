#include "primary/primary_lease.h"

#include <algorithm>
#include <utility>

namespace godwit::primary {
namespace {

constexpr Duration kHeartbeat = std::chrono::milliseconds(250);
constexpr int kRefusalsOfDead = 2;
constexpr Duration kRenewal = std::chrono::milliseconds(500);

}  // namespace

PrimaryLease::PrimaryLease(World& world, Coordinator& coordinator, PrimaryRole& role,
                           const Group& stores, const Options& options)
    : world_(world),
      coordinator_(coordinator),
      role_(role),
      stores_(stores),
      own_(stores.replicas().members().front()->name()),
      ttl_(options.ttl),
      timeout_(options.timeout) {
  for (OtherNode* const node : options.others) others_.push_back({.node = node});
}

asio::awaitable<void> PrimaryLease::run(Context context) {
  TaskGroup heartbeats(world_.executor());
  for (Neighbour& other : others_) heartbeats.spawn(send_heartbeats(context, other));
  while (context.check()) {
    const std::uint32_t epoch = role_.epoch();
    const Result<void> kept = co_await keep(context);
    trouble_ = kept ? std::nullopt : std::optional(kept.error());
    if (epoch == role_.epoch()) (void)co_await role_.until_changed(context, kRenewal);
  }
  co_await heartbeats.join();
}

const PrimaryLease::Neighbour* PrimaryLease::find(const std::string& store) const {
  for (const Neighbour& other : others_) {
    if (other.node->replica().name() == store) return &other;
  }
  return nullptr;
}

bool PrimaryLease::is_replaced() const {
  return replaced_ && replaced_->epoch == role_.epoch() && replaced_->lease == role_.state().lease;
}

// Heartbeats.

asio::awaitable<void> PrimaryLease::send_heartbeats(Context context, Neighbour& other) {
  while (context.check()) {
    co_await exchange(context, other);
    (void)co_await role_.until_changed(context, kHeartbeat);
  }
}

asio::awaitable<void> PrimaryLease::exchange(const Context& context, const std::string& store) {
  for (Neighbour& other : others_) {
    if (&other == find(store)) co_await exchange(context, other);
  }
}

asio::awaitable<void> PrimaryLease::exchange_all(const Context& context) {
  TaskGroup exchanges(world_.executor());
  for (Neighbour& other : others_) {
    const bool is_lost = role_.state().fenced.contains(other.node->replica().name());
    if (!is_lost) exchanges.spawn(exchange(context, other));
  }
  co_await exchanges.join();
}

asio::awaitable<void> PrimaryLease::exchange(Context context, Neighbour& other) {
  const MonoTime asked = world_.mono_now();
  const Heartbeat own = own_heartbeat();
  const Context patient = context.with_timeout(timeout_);
  Result<Heartbeat> answer = co_await other.node->exchange(patient, own);
  if (!context.check()) co_return;
  other.refusals = other.node->refuses_connections() ? other.refusals + 1 : 0;
  if (!answer) {
    other.failure = answer.error();
    if (other.refusals >= kRefusalsOfDead) other.answers_until = {};
    co_return;
  }
  other.failure.reset();
  other.heard = *std::move(answer);
  other.answers_until = world_.mono_now() + ttl_;
  other.follows_until = other.heard.follows ? end_of_lease(asked) : MonoTime();
  (void)role_.learn(other.heard.state);  // `keep` reports a primary that is not in the config
}

Heartbeat PrimaryLease::own_heartbeat() const {
  return {.store = own_,
          .state = role_.state(),
          .store_is_reachable = store_is_reachable_,
          .coordinator_is_reachable = !trouble_,
          .is_serving = may_serve(),
          .finds_primary_dead = finds_primary_dead(),
          .is_stopping = is_stopping_};
}

Heartbeat PrimaryLease::receive(const Heartbeat& heartbeat) {
  (void)role_.learn(heartbeat.state);
  const bool is_from_primary = heartbeat.store == role_.primary();
  if (is_from_primary) primary_heard_ = world_.mono_now();
  Heartbeat answer = own_heartbeat();
  answer.follows = is_from_primary && !is_replaced();
  return answer;
}

// The primary's side.

bool PrimaryLease::may_serve() const {
  if (!is_primary() || is_replaced()) return false;
  const MonoTime now = world_.mono_now();
  if (has_lease() && now < lease_until_) return true;
  return std::ranges::all_of(others_, [&](const Neighbour& other) {
    return other.heard.state.epoch == role_.epoch() && now < other.follows_until;
  });
}

Task<void> PrimaryLease::keep(const Context& context) {
  const Context patient = context.with_timeout(ttl_);
  GODWIT_CO_CHECK(co_await role_.sync(patient));
  // A node that the other nodes reject lets its lease expire.
  if (!is_primary() || !stores_.replicas().check_membership()) co_return Result<void>();
  if (has_lease()) {
    const MonoTime asked = world_.mono_now();
    const Result<void> renewed = co_await coordinator_.renew_lease(patient, lease_);
    if (renewed) lease_until_ = end_of_lease(asked);
    if (renewed || renewed.error().code() != Code::not_found) co_return renewed;
    lease_ = 0;
  }
  co_return co_await acquire(context);
}

/// Acquires a lease. The lease ID is part of the group state, so the compare-and-swap makes
/// acquiring a lease and replacing the primary mutually exclusive.
Task<void> PrimaryLease::acquire(const Context& context) {
  // The other nodes may know of a newer primary, or reject this process as a duplicate.
  co_await exchange_all(context);
  const auto is_wanted = [this] {
    return is_primary() && !role_.is_held() && stores_.replicas().check_membership();
  };
  if (!is_wanted()) co_return Result<void>();
  const Context patient = context.with_timeout(ttl_);
  const MonoTime asked = world_.mono_now();
  GODWIT_CO_TRY(const LeaseId lease, co_await coordinator_.grant_lease(patient, ttl_));
  const PrimaryRole::Edit take = [&](GroupState& state) -> Result<void> {
    if (is_wanted()) state.lease = lease;
    return {};
  };
  GODWIT_CO_CHECK(co_await role_.change(patient, take));
  lease_ = lease;
  lease_until_ = end_of_lease(asked);
  co_return Result<void>();
}

// The targets' side.

Duration PrimaryLease::silence() const {
  return world_.mono_now() - std::max(primary_heard_, role_.since());
}

/// Also requires silence: a live primary behind a firewall may refuse only new connections.
bool PrimaryLease::finds_primary_dead() const {
  const Neighbour* const primary = find(role_.primary());
  return primary != nullptr && primary->refusals >= kRefusalsOfDead && silence() >= 3 * kHeartbeat;
}

bool PrimaryLease::is_primary_dead() const {
  const auto agrees = [this](const Neighbour& other) {
    return !other.failure && other.heard.state == role_.state() && other.heard.finds_primary_dead;
  };
  // The number of non-primary nodes, including this one, equals the size of `others_`.
  return finds_primary_dead() &&
         2 * (1 + std::ranges::count_if(others_, agrees)) > std::ssize(others_);
}

bool PrimaryLease::is_primary_lost() const { return is_primary_dead() || silence() >= ttl_; }

Task<void> PrimaryLease::replace_primary(const Context& context, const std::string& to,
                                         const MoveOptions& options) {
  const Context patient = context.with_timeout(ttl_);
  const GroupState from = role_.state();
  if (from.lease != 0) {
    const bool is_certain = !options.automatic || is_primary_dead();
    Result<void> held;
    if (is_certain) held = co_await coordinator_.revoke_lease(patient, from.lease);
    if (!is_certain) held = co_await coordinator_.check_lease(patient, from.lease);
    if (!held && held.error().code() != Code::not_found) co_return held;
    if (held && !is_certain) {
      co_return fail(
          Error(Code::precondition_failed,
                "the primary still holds its lease: this node is partitioned from the primary")
              .with(silence() < 2 * ttl_ ? Retry::later : Retry::never));
    }
    world_.mark(is_certain ? "the lease of a primary is revoked"
                           : "the lease of a primary runs out");
  }
  if (options.automatic && !is_primary_lost()) {
    co_return fail(
        Error(Code::precondition_failed, "the primary is reachable again").with(Retry::later));
  }
  replaced_ = from;
  co_return co_await role_.move(patient, from, to, MoveKind::failover);
}

}  // namespace godwit::primary
