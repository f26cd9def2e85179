#include <fmt/format.h>

#include <algorithm>
#include <list>
#include <tuple>
#include <utility>

#include "primary/role/neighbour.h"
#include "primary/role/primary_lease.h"
#include "primary/role/promotion.h"

namespace godwit::primary {
namespace {

constexpr Duration kHeartbeatInterval = std::chrono::milliseconds(250);
constexpr Duration kRenewalInterval = std::chrono::milliseconds(500);
/// The pace of the calls to a billed coordinator: while a heartbeat is missing, after an error, and
/// otherwise for all nodes together (2,880 reads a day).
constexpr Duration kBilledRenewalInterval = std::chrono::seconds(1);
constexpr Duration kBilledRetryInterval = std::chrono::seconds(5);
constexpr Duration kBilledPollInterval = std::chrono::seconds(30);
/// etcd takes up to two seconds to elect a new leader, and the lease must survive that.
constexpr std::chrono::seconds kMinTtl(3);
/// The number of consecutive refused connections after which a node counts as dead.
constexpr int kRefusalsUntilDead = 2;
/// How long a primary that refuses connections must also be silent to count as dead.
constexpr Duration kSilenceUntilDead = 3 * kHeartbeatInterval;
/// The interval between heartbeats while the primary appears to have just died. Their responses
/// tell whether the other nodes agree.
constexpr Duration kUrgentHeartbeatInterval = std::chrono::milliseconds(50);
/// How long a manual change of the primary waits for heartbeats to confirm that a store is back.
constexpr Duration kHeartbeatPatience = std::chrono::seconds(2);
/// How long a failover leaves to another node of the primary's region.
constexpr Duration kTakeoverPatience = std::chrono::seconds(8);
/// How long a failover waits for other nodes to report which keys they hold.
constexpr Duration kQueryTimeout = std::chrono::milliseconds(500);
/// Limits of the interval between two offers to replace the same silent primary.
constexpr Duration kMinOfferInterval = std::chrono::seconds(1);
constexpr Duration kMaxOfferInterval = std::chrono::minutes(1);

/// Returns true if no primary of the group has ever acquired a lease.
bool is_first_start(const GroupState& state) { return state.epoch <= 1 && state.lease == 0; }

bool is_served_here(const ReplicaSet& replicas, const std::string& store) {
  return std::ranges::count(replicas.members(), store, &Member::name) > 0;
}

/// The lease for groups with several nodes. `make_multi_node_lease` describes the protocol.
class MultiNodeLease final : public PrimaryLease {
 public:
  MultiNodeLease(const LocalNode& node, const Cluster& cluster)
      : world_(node.world),
        node_(node),
        role_(node.role),
        replicas_(node.group.replicas()),
        coordinator_(cluster.coordinator),
        has_shared_coordinator_(cluster.has_shared_coordinator),
        expects_takeover_(cluster.expects_takeover),
        ttl_(std::max(kMinTtl,
                      std::chrono::ceil<std::chrono::seconds>(node.failover.detection_window))) {
    for (OtherNode* const other : cluster.nodes) others_.push_back({.node = other});
  }

  /// Sends heartbeats, and renews the lease while this node is the primary.
  asio::awaitable<void> run(Context context) override {
    running_.emplace(context);
    for (Neighbour& other : others_) heartbeats_.spawn(send_heartbeats(context, other));
    while (context.check()) {
      const std::uint32_t epoch = role_.epoch();
      if (world_.mono_now() >= next_call()) {
        called_ = world_.mono_now();
        const Result<void> renewed = co_await renew(context);
        coordinator_error_ = renewed ? std::nullopt : std::optional(renewed.error());
        role_.availability().notify_all();
      }
      const Duration pause = coordinator_.is_billed() ? kHeartbeatInterval : kRenewalInterval;
      if (epoch == role_.epoch()) co_await role_.sleep(context, pause);
    }
    co_await heartbeats_.join();
  }

  // Which node may serve the primary.

  PrimaryLocation locate_primary() const override {
    if (const Neighbour* const other = find(role_.primary())) return {.remote = other->node};
    return {.local = &node_.watched_store()};
  }

  NodeView node_of(const std::string& store) const override {
    const Neighbour* const other = find(store);
    if (other == nullptr) return {.is_stopping = is_stopping_ && is_primary()};
    return {.remote = other->node,
            .is_reachable = world_.mono_now() < other->reachable_until,
            .knows_epoch = !other->failure && other->response.state.epoch == role_.epoch(),
            .can_use_coordinator = other->response.coordinator_is_reachable,
            .is_stopping = other->response.is_stopping,
            .is_reconfiguring = !other->failure && other->is_reconfiguring,
            .forwards_streams = !other->failure && other->response.forwards_streams,
            .clock = {.reading = other->response.clock, .arrival = other->responded},
            .restarts = other->restarts,
            .time = other->time_at(world_.mono_now()),
            .round_trip = other->failure ? Duration() : other->round_trip.value,
            .primary_round_trip = other->failure ? Duration() : other->response.primary_round_trip,
            .reads_locally = !other->failure && other->response.reads_locally,
            .failover_hold = other->failure ? "" : other->response.failover_hold};
  }

  asio::awaitable<void> refresh(const Context& context, const std::string& store) override {
    const auto other = std::ranges::find(others_, store, &Neighbour::store);
    if (other != others_.end()) co_await exchange(context, *other);
  }

  Heartbeat receive(const Heartbeat& heartbeat) override {
    learn(heartbeat);
    for (Neighbour& other : others_) {
      if (other.store() != heartbeat.store &&
          !are_siblings(replicas_, other.store(), heartbeat.store))
        continue;
      other.observe(heartbeat);
      other.called = world_.mono_now();
    }
    const bool is_from_primary = heartbeat.store == role_.primary();
    if (is_from_primary) last_primary_heartbeat_ = world_.mono_now();
    Heartbeat response = own_heartbeat();
    response.follows = is_from_primary && !is_replaced();
    if (heartbeat.incident_digest != response.incident_digest)
      response.incidents = role_.state().incidents;
    return response;
  }

  Result<void> check_serving() const override {
    if (may_serve()) return {};
    const Neighbour* const other = find(role_.primary());
    std::string reason;
    if (role_.epoch() == 0) {
      reason = "no node knows yet which store is the primary";
    } else if (other == nullptr) {
      reason = fmt::format("the primary {} has no lease and cannot reach all other nodes",
                           role_.primary());
    } else if (other->failure) {
      reason = fmt::format("the primary {} is unreachable: {}", role_.primary(),
                           other->failure->message());
    } else {
      return {};
    }
    if (coordinator_error_)
      reason += fmt::format("; {}: ", coordinator_.is_billed() ? "witness" : "etcd") +
                coordinator_error_->message();
    return fail(Code::unavailable, std::move(reason));
  }

  bool is_confirmed(MonoTime time) const override {
    // Only an operator can promote a store that is behind, which is not worth a billed request.
    const auto may_take_over = [this](const MemberState& member) {
      return member.is_in_sync() && !is_served_here(replicas_, member.name) &&
             !replicas_.role_of(member.name).is_read_replica;
    };
    if (coordinator_.is_billed() && std::ranges::none_of(role_.state().members, may_take_over))
      return true;
    const auto vouches = [&](const Neighbour& other) { return time < other.vouches_until; };
    return time <= confirmed_ || 2 * count_nodes(others_, vouches) >= count_nodes(others_);
  }

  Task<void> confirm(const Context& context, MonoTime time) override {
    const auto has_turn = [&] { return !is_confirming_ || is_confirmed(time); };
    GODWIT_CO_CHECK(co_await role_.availability().wait_until(context, has_turn));
    if (is_confirmed(time)) co_return Result<void>();
    const MonoTime requested = world_.mono_now();
    const Context limited =
        context.with_timeout(node_.failover.check_timeout + 2 * coordinator_.latency());
    is_confirming_ = true;
    Result<void> held = fail(Code::not_found, "the lease has ended");
    if (has_lease()) held = co_await coordinator_.check_lease(limited, lease_);
    is_confirming_ = false;
    if (held) {
      confirmed_ = requested;
      role_.availability().notify_all();
      co_return held;
    }
    // Leave the waiters to the next heartbeat or renewal, which paces their retries.
    co_return fail(
        Error(Code::unavailable,
              fmt::format("the primary {} reaches too few nodes and cannot confirm its lease: {}",
                          node_.watched_store().name(), held.error().message()))
            .caused_by(held.error()));
  }

  bool is_own(const ClockReading& reading) const override { return reading.process == process_; }

  bool may_read_primary() const override {
    return may_serve() && is_confirmed(world_.mono_now()) && !role_.blocks_writes() &&
           replicas_.check_membership();
  }

  std::optional<Error> coordinator_error() const override {
    return has_shared_coordinator_ ? coordinator_error_ : std::nullopt;
  }

  // Failure detection. The primary's node watches its store, and the other nodes watch that node.

  std::optional<Result<void>> assess_primary() override {
    const std::optional<Result<void>> checked = node_.detector.last_result();
    // A slow store remains the primary, but is not promoted.
    const bool is_too_slow = !is_primary() && node_.detector.is_slow();
    const bool passes_probes =
        checked && *checked && !is_too_slow && !node_.detector.catalog_failure();
    working_.clear();
    for (const Member* const store : replicas_.members()) {
      const bool is_watched = store == &node_.watched_store();
      // The first health check includes the store's first scan, during which a primary serves.
      const bool is_usable = store->health.health() == Health::unknown ? is_watched && is_primary()
                                                                       : !store->health.is_broken();
      if (is_usable && (passes_probes || !is_watched)) working_.insert(store->name());
    }
    std::optional<Result<void>> result = check_primary();
    // Ignore failures at first, because nodes need a moment to connect.
    const bool is_early = world_.mono_now() < role_.since() + node_.failover.check_timeout;
    if (is_early && result && !*result) result.reset();
    return result;
  }

  Health provisional_health() const override { return Health::unknown; }

  bool is_primary_lost() const override {
    const Neighbour* const primary = find(role_.primary());
    if (primary == nullptr) return node_.detector.is_lost() || node_.detector.catalog_failure();
    if (!is_primary_dead() && outage() < ttl_) return false;
    return outage() >= kTakeoverPatience || !expects_takeover_ ||
           !expects_takeover_(primary->node->replica().region());
  }

  // Changing the primary.

  Result<void> check_automatic_failover() const override {
    if (!has_shared_coordinator_)
      return fail(Code::precondition_failed, "the group has neither a witness nor etcd");
    // The nodes of a new group start one by one, so the primary may simply not be up yet.
    if (!is_first_start(role_.state())) return {};
    return fail(Code::precondition_failed, "the group has not finished its first start");
  }

  asio::awaitable<StoreNames> unreachable_targets(const Context& context,
                                                  const MoveOptions& options) override {
    // An operator acts on any node's `status`, which can show a return before the heartbeats do.
    const auto is_returning = [&](const Neighbour& other) {
      if (other.reports_store()) return false;
      if (!options.to.empty()) return other.store() == options.to;
      const replica::RemoteReplica& store = other.node->replica();
      return other.store() != role_.primary() && store.last_error().empty() &&
             store.report().health == Health::healthy;
    };
    const Context patience = context.with_timeout(kHeartbeatPatience);
    while (!options.automatic && std::ranges::any_of(others_, is_returning)) {
      if (!co_await patience.sleep(kUrgentHeartbeatInterval)) break;
    }
    StoreNames unreachable = co_await node_.ping_targets(context);
    for (const Neighbour& other : others_) {
      if (!other.reports_store()) unreachable.insert(other.store());
    }
    unreachable.erase(role_.primary());
    co_return unreachable;
  }

  /// Blocks a failover if unreachable nodes may be the only holders of acknowledged writes.
  Result<void> check_quorum(const StoreNames& unreachable,
                            const std::string& successor) const override {
    const Neighbour* const other = find(successor);
    StoreNames readable = other == nullptr ? reached_stores() : other->response.reached;
    for (const std::string& store : unreachable) readable.erase(store);
    return check_readable(replicas_, role_.state(), readable, successor);
  }

  MonoTime query_deadline() const override { return world_.mono_now() + kQueryTimeout; }

  Task<void> promote(const Context& context, const std::string& to,
                     const MoveOptions& options) override {
    if (find(role_.primary()) != nullptr) return replace_remote_primary(context, to, options);
    return end_epoch(context, role_.state(), to, options);
  }

  void set_nodes(const std::vector<OtherNode*>& nodes) override {
    GODWIT_ASSERT(running_.has_value());
    for (auto next = others_.begin(); next != others_.end();) {
      const auto other = next++;
      other->is_removed = std::ranges::count(nodes, other->node) == 0;
      if (other->is_removed) removed_.splice(removed_.end(), others_, other);
    }
    for (OtherNode* const node : nodes) {
      if (std::ranges::count(others_, node, &Neighbour::node) > 0) continue;
      others_.push_back({.node = node});
      heartbeats_.spawn(send_heartbeats(*running_, others_.back()));
    }
  }

  asio::awaitable<void> leave(const Context& context,
                              std::function<asio::awaitable<void>()> switch_over) override {
    is_stopping_ = true;
    const bool may_switch = node_.failover.automatic && !role_.state().failover_is_paused;
    // Refresh the view of the other nodes, which may be stopping too.
    co_await exchange_all(context);
    if (may_switch && locate_primary().local != nullptr) {
      co_await switch_over();
      co_await exchange_all(context);
      // Wait for requests that other nodes forwarded here before they learned of the new primary.
      std::ignore = co_await context.sleep(node_.failover.check_timeout / 2);
    }
    co_await node_.group.finish_copies(context);
  }

 private:
  /// Returns the node that serves `store`, or null for this node's stores.
  const Neighbour* find(const std::string& store) const {
    const auto other = std::ranges::find(others_, store, &Neighbour::store);
    return other == others_.end() ? nullptr : &*other;
  }

  // Heartbeats.

  asio::awaitable<void> send_heartbeats(Context context, Neighbour& other) {
    while (context.check() && !other.is_removed) {
      // Keep the rate on a slow link, so that `vouches_until` does not lapse between responses.
      const MonoTime sent = world_.mono_now();
      co_await exchange(context, other);
      const MonoTime next =
          sent + (expects_failover() ? kUrgentHeartbeatInterval : kHeartbeatInterval);
      if (world_.mono_now() < next) co_await role_.sleep(context, next - world_.mono_now());
    }
  }

  /// Exchanges heartbeats with all nodes except a former primary that has not rejoined.
  asio::awaitable<void> exchange_all(const Context& context) {
    TaskGroup exchanges(world_.executor());
    for (Neighbour& other : others_) {
      if (!role_.state().member(other.store()).is_former) exchanges.spawn(exchange(context, other));
    }
    co_await exchanges.join();
  }

  asio::awaitable<void> exchange(Context context, Neighbour& other) {
    const MonoTime sent = world_.mono_now();
    const Heartbeat own = own_heartbeat();
    const Context limited = context.with_timeout(node_.failover.check_timeout);
    Result<Heartbeat> response = co_await other.node->exchange(limited, own);
    if (!context.check()) co_return;
    other.refusals = other.node->refuses_connections() ? other.refusals + 1 : 0;
    if (response) {
      other.failure.reset();
      other.response = *std::move(response);
      other.observe(other.response);
      if (world_.mono_now() - other.responded >= ttl_ / 2) other.returned = world_.mono_now();
      other.responded = world_.mono_now();
      other.round_trip.add(other.responded - sent);
      other.reachable_until = other.responded + ttl_;
      other.vouches_until =
          other.response.follows ? sent + less_drift(kSilenceUntilDead) : MonoTime();
      other.follows_until = other.response.follows ? sent + less_drift(ttl_) : MonoTime();
      learn(other.response);
    } else {
      other.failure = response.error();
      if (other.refusals >= kRefusalsUntilDead) other.reachable_until = {};
    }
    role_.availability().notify_all();
  }

  Heartbeat own_heartbeat() const {
    return {
        .store = node_.watched_store().name(),
        .state = role_.state(),
        .working = working_,
        .coordinator_is_reachable = !coordinator_error_,
        .is_serving = may_serve(),
        .finds_primary_dead = finds_primary_dead(),
        .is_stopping = is_stopping_,
        .is_reconfiguring = role_.delays_large_writes(),
        .clock = {.process = process_, .time = world_.mono_now().time_since_epoch()},
        .forwards_streams = role_.forwarded_streams() > 0,
        .time = std::max(node_.group.replicas().clock().last(), HybridTime::at(world_.wall_now())),
        .reached = reached_stores(),
        .incident_digest = role_.incident_digest()};
  }

  /// Returns Heartbeat::reached. A node reaches only the stores that its config lists.
  StoreNames reached_stores() const {
    StoreNames stores;
    for (const Member* const store : replicas_.members()) stores.insert(store->name());
    for (const Neighbour& other : others_) {
      if (!other.failure) stores.insert(other.store());
    }
    return stores;
  }

  /// Adopts the sender's group state. If that names an unknown primary, `renew` reports the error.
  void learn(const Heartbeat& heartbeat) {
    role_.learn_incidents(heartbeat.incidents);
    std::ignore = role_.learn(heartbeat.state);
  }

  // The primary's side: keeping the right to serve (rule 1 in primary_lease.h).

  bool is_primary() const {
    return role_.epoch() > 0 && is_served_here(replicas_, role_.primary());
  }
  bool has_lease() const { return lease_ != 0 && lease_ == role_.state().lease && !is_replaced(); }
  bool is_replaced() const {
    return replaced_ && replaced_->epoch == role_.epoch() &&
           replaced_->lease == role_.state().lease;
  }
  /// Returns the timeout of a step at the coordinator, which grows with a witness's latency.
  std::chrono::seconds patience() const { return std::max(ttl_, patience_with(coordinator_)); }
  /// Returns the period to ask for. A long lease delays a failover, so it grows only when needed.
  std::chrono::seconds next_period() const { return is_quiet() ? ttl_ : patience(); }
  /// Returns true if a billed coordinator needs no calls besides the rare reads of the state.
  bool may_rest() const { return is_quiet() && (!has_lease() || period_ == ttl_); }

  bool may_serve() const {
    if (!is_primary() || is_replaced()) return false;
    const MonoTime now = world_.mono_now();
    if (has_lease() && now < lease_until_) return have_read_leases_ended();
    return std::ranges::all_of(others_, [&](const Neighbour& other) {
      return other.response.state.epoch == role_.epoch() && now < other.follows_until;
    });
  }

  /// Returns true if no target can hold a read lease of an earlier epoch or process.
  bool have_read_leases_ended() const {
    if (replicas_.options().mode == Mode::async) return true;
    if (world_.mono_now() >= role_.since() + kReadLeasePeriod) return true;
    return std::ranges::all_of(role_.state().members, [this](const MemberState& member) {
      if (!member.is_in_sync() || is_served_here(replicas_, member.name)) return true;
      const Neighbour* const other = find(member.name);
      return other != nullptr && other->response.state.epoch == role_.epoch();
    });
  }

  bool wants_lease() const {
    return is_primary() && !role_.blocks_writes() && replicas_.check_membership();
  }

  /// Returns true if the heartbeats give the primary enough time for a later renewal.
  bool is_quiet() const {
    if (!is_primary()) return role_.epoch() > 0 && silence() < ttl_ / 2;
    const MonoTime needed = world_.mono_now() + ttl_ / 2;
    return std::ranges::all_of(
        others_, [needed](const Neighbour& other) { return needed < other.follows_until; });
  }

  /// Returns when `renew` is due.
  MonoTime next_call() const {
    if (!coordinator_.is_billed()) return MonoTime::min();
    const bool has_work = is_primary() && (!has_lease() || !role_.state().successor.empty());
    if (has_work && !coordinator_error_) return MonoTime::min();
    if (!may_rest() || has_work) return called_ + kBilledRenewalInterval;
    return called_ + (coordinator_error_ ? kBilledRetryInterval
                                         : kBilledPollInterval * (1 + count_nodes(others_)));
  }

  /// Exchanges the group state with the coordinator. The primary also renews or acquires its lease.
  Task<void> renew(const Context& context) {
    const Context limited = context.with_timeout(patience());
    // `acquire` exchanges the state too, and a new primary has no round trip to spare.
    if (!has_lease() && wants_lease()) co_return co_await acquire(context);
    GODWIT_CO_CHECK(co_await role_.sync(limited));
    // Do not renew the lease if the other nodes reject this node, so that they can replace it.
    if (!is_primary() || !replicas_.check_membership()) co_return Result<void>();
    if (has_lease() && !role_.state().successor.empty()) {
      GODWIT_CO_CHECK(co_await consider_offer(limited));
      if (!is_primary()) co_return Result<void>();
    }
    if (has_lease() && coordinator_.is_billed() && may_rest()) co_return Result<void>();
    if (has_lease()) {
      const Result<void> renewed = co_await extend(context);
      if (renewed || renewed.error().code() != Code::not_found) co_return renewed;
      lease_ = 0;
    }
    co_return co_await acquire(context);
  }

  /// Renews the lease that this node holds.
  Task<void> extend(const Context& context) {
    const std::chrono::seconds period = next_period();
    const MonoTime end = world_.mono_now() + less_drift(period);
    // The new period can take effect although the response is lost.
    lease_until_ = std::min(lease_until_, end);
    period_ = std::max(period_, period);
    const Context limited = context.with_timeout(patience());
    GODWIT_CO_CHECK(co_await coordinator_.renew_lease_for(limited, lease_, period));
    lease_until_ = end;
    period_ = period;
    co_return Result<void>();
  }

  /// Acquires a lease. The lease ID is part of the group state, so the compare-and-swap makes
  /// acquiring a lease and replacing the primary mutually exclusive.
  Task<void> acquire(const Context& context) {
    if (!wants_lease()) co_return Result<void>();
    const std::chrono::seconds period = next_period();
    Context limited = context.with_timeout(patience());
    MonoTime requested = world_.mono_now();
    // A lease gives no right until the group state names it, so request it during the heartbeats.
    Result<LeaseId> granted;
    TaskGroup granting(world_.executor());
    granting.spawn(store_result(coordinator_.grant_lease(limited, period), granted));
    // The other nodes may know of a newer primary, or reject this process as a duplicate.
    co_await exchange_all(context);
    const bool is_lease_old = world_.mono_now() - requested > kRenewalInterval;
    co_await granting.join();
    if (granted && is_lease_old) {
      limited = context.with_timeout(patience());
      requested = world_.mono_now();
      granted = co_await coordinator_.grant_lease(limited, period);
    }
    GODWIT_CO_TRY(const LeaseId lease, std::move(granted));
    const PrimaryRole::Edit record_lease = [&](GroupState& state) -> Result<void> {
      if (has_shared_coordinator_ && is_first_start(state)) node_.group.replicas().set_new_group();
      if (!wants_lease()) return {};
      GODWIT_ASSERT(is_served_here(replicas_, state.primary));
      state.lease = lease;
      state.successor.clear();
      return {};
    };
    GODWIT_CO_CHECK(co_await role_.change(limited, record_lease));
    lease_ = lease;
    lease_until_ = requested + less_drift(period);
    period_ = period;
    co_return Result<void>();
  }

  /// Makes `to` the primary. This node neither serves nor follows the primary of `from` from now
  /// on, because the change may take effect even if its response is lost. A change that certainly
  /// had no effect leaves this node as it was.
  Task<void> end_epoch(const Context& context, GroupState from, const std::string& to,
                       MoveOptions options) {
    GODWIT_ASSERT(role_.is_reconfiguring());
    const std::optional<GroupState> before = std::exchange(replaced_, from);
    Result<void> moved = co_await role_.move(context, from, to, options);
    GODWIT_ASSERT(!moved || role_.epoch() > from.epoch);
    if (!moved && moved.error().outcome() == Outcome::not_applied) replaced_ = before;
    co_return moved;
  }

  // Replacing a primary that holds its lease but is cut off from its targets.

  /// Returns true if most nodes respond to this node's heartbeats but send none of their own. Those
  /// nodes can neither forward requests to this node nor copy its large objects.
  bool is_unreachable_for_most() const {
    const MonoTime now = world_.mono_now();
    const auto cannot_call = [&](const Neighbour& other) {
      // When a partition heals, the node's heartbeats resume only after its last one has timed out.
      if (other.responded - other.returned < node_.failover.check_timeout + 2 * kHeartbeatInterval)
        return false;
      return now < other.reachable_until && now - std::max(other.called, role_.since()) >= ttl_ / 2;
    };
    return 2 * count_nodes(others_, cannot_call) > count_nodes(others_) + 1;
  }

  /// Returns true if this node reaches enough nodes for writes to commit with the primary
  /// `primary`. The store `former` would be a former primary, for which `sync` writes do not wait.
  bool could_commit(const std::string& primary, const std::string& former = {}) const {
    const group::GroupOptions& options = replicas_.options();
    if (options.mode == Mode::async) return true;
    if (options.on_insufficient_acks == OnInsufficientAcks::degrade) return true;
    std::size_t voters = 0;
    std::size_t reachable = 0;
    for (const MemberState& member : role_.state().members) {
      const std::string& name = member.name;
      const replica::Peer* const peer = replicas_.peer(name);
      const bool is_former = is_deposed(replicas_, name, former, primary);
      // In `semi_sync`, a store that is behind acknowledges writes as soon as it is needed.
      if (options.mode == Mode::sync && (!member.is_in_sync() || is_former)) continue;
      if (!may_acknowledge(replicas_, name, primary, options.mode)) continue;
      if (peer != nullptr && peer->self().is_paused) continue;
      ++voters;
      if (!is_former && peer != nullptr && node_of(name).is_reachable) ++reachable;
    }
    return reachable >= (options.mode == Mode::sync ? voters : options.min_sync_replicas);
  }

  /// Offers `to` as the successor of the unreachable primary of `from`, if writes could commit
  /// there. A primary that commits alone steps down only if its own calls still arrive.
  Task<void> offer_successor(const Context& context, const GroupState& from,
                             const std::string& to) {
    const group::GroupOptions& options = replicas_.options();
    const bool needs_targets =
        options.mode != Mode::async && options.on_insufficient_acks == OnInsufficientAcks::fail;
    const MonoTime now = world_.mono_now();
    // A primary that can still commit declines every offer, so repeat the offer ever more rarely.
    const Duration interval = std::clamp(outage() / 4, kMinOfferInterval, kMaxOfferInterval);
    const bool may_step_down = needs_targets || silence() < ttl_ / 2;
    if (!may_step_down || now < offered_ + interval || !could_commit(to, from.primary))
      co_return Result<void>();
    offered_ = now;
    const PrimaryRole::Edit offer = [&](GroupState& state) -> Result<void> {
      if (state.epoch == from.epoch && state.lease == from.lease && state.members == from.members)
        state.successor = to;
      return {};
    };
    co_return co_await role_.change(context, offer);
  }

  /// Promotes the offered successor if this primary cannot commit or most nodes cannot call it.
  /// Otherwise clears the offer.
  Task<void> consider_offer(const Context& context) {
    const GroupState from = role_.state();
    const bool is_eligible = find(from.successor) != nullptr && !from.failover_is_paused &&
                             !from.veto.is_set && !from.member(from.successor).is_paused &&
                             from.member(from.successor).is_in_sync();
    const bool is_cut_off = !could_commit(from.primary) || is_unreachable_for_most();
    if (is_eligible && is_cut_off && !role_.is_reconfiguring()) {
      role_.begin_reconfiguration();
      const MoveOptions options{.kind = MoveKind::failover, .automatic = true};
      Result<void> moved = co_await end_epoch(context, from, from.successor, options);
      role_.end_reconfiguration();
      if (moved) world_.mark("a primary that cannot commit steps down");
      co_return moved;
    }
    const PrimaryRole::Edit decline = [&from](GroupState& state) -> Result<void> {
      if (state.epoch == from.epoch) state.successor.clear();
      return {};
    };
    co_return co_await role_.change(context, decline);
  }

  // The targets' side: replacing a silent primary (rule 2 in primary_lease.h).

  /// Returns whether the primary's node and store work, or nullopt before the store's first check.
  std::optional<Result<void>> check_primary() const {
    Result<void> serving = replicas_.check_membership();
    if (serving) serving = check_serving();
    if (!serving) return serving;
    const Neighbour* const primary = find(role_.primary());
    if (primary == nullptr) {
      if (const auto error = node_.detector.catalog_failure()) {
        return Result<void>(std::unexpected(*error));
      }
      return node_.assess(node_.watched_store());
    }
    const Heartbeat& reported = primary->response;
    if (reported.is_serving && reported.working.contains(role_.primary())) return Result<void>();
    return Result<void>(fail(Code::unavailable, reported.is_serving
                                                    ? "the primary's store is not healthy"
                                                    : "the primary has no lease"));
  }

  /// Returns for how long the current primary has sent no heartbeat.
  Duration silence() const {
    return world_.mono_now() - std::max(last_primary_heartbeat_, role_.since());
  }

  /// Returns for how long heartbeats have failed in at least one direction between this node and
  /// the primary. Only `silence` permits a failover without the primary's consent.
  Duration outage() const {
    const Neighbour* const primary = find(role_.primary());
    if (primary == nullptr || !primary->failure) return silence();
    return std::max(silence(), world_.mono_now() - std::max(primary->responded, role_.since()));
  }

  /// Returns true if the primary refuses connections, and has recently missed a heartbeat.
  bool expects_failover() const {
    const Neighbour* const primary = find(role_.primary());
    if (primary == nullptr || primary->refusals == 0) return false;
    return silence() > 2 * kHeartbeatInterval && silence() < ttl_;
  }

  /// Returns true if the primary refuses this node's connections and is also silent. Refusals alone
  /// prove nothing: a live primary behind a firewall may refuse only new connections.
  bool finds_primary_dead() const {
    const Neighbour* const primary = find(role_.primary());
    return primary != nullptr && primary->refusals >= kRefusalsUntilDead &&
           silence() >= kSilenceUntilDead;
  }

  /// Returns true if a majority of the targets' nodes, including this node, find the primary dead.
  bool is_primary_dead() const {
    const auto agrees = [this](const Neighbour& other) {
      return !other.failure && other.response.state == role_.state() &&
             other.response.finds_primary_dead;
    };
    // `others_` includes the primary's node but not this one, and so counts the targets' nodes.
    return finds_primary_dead() && 2 * (1 + count_nodes(others_, agrees)) > count_nodes(others_);
  }

  /// Returns true if a check of the primary's lease is worthwhile. A primary whose heartbeats
  /// arrive does not renew its lease at a witness, and must keep that lease.
  bool may_lease_have_expired() const {
    const bool is_due =
        !coordinator_.is_billed() || world_.mono_now() >= lease_checked_ + kBilledRenewalInterval;
    return is_due && silence() >= ttl_;
  }

  /// Promotes `to` once the primary's lease has expired. A manual failover revokes the lease.
  Task<void> replace_remote_primary(const Context& context, const std::string& to,
                                    const MoveOptions& options) {
    const GroupState from = role_.state();
    // A primary that was just cut off still trusts its last heartbeats, and does not consult etcd.
    // Another target may have received one heartbeat more than this node.
    const Duration trusted = kSilenceUntilDead + kHeartbeatInterval - silence();
    if (!options.automatic && trusted > Duration::zero()) {
      GODWIT_CO_CHECK(co_await context.sleep(trusted));
    }
    const Context limited = context.with_timeout(patience());
    if (from.lease != 0) {
      const bool is_certain = !options.automatic || is_primary_dead();
      Result<void> held;
      if (is_certain) held = co_await coordinator_.revoke_lease(limited, from.lease);
      if (!is_certain && may_lease_have_expired()) {
        lease_checked_ = world_.mono_now();
        held = co_await coordinator_.check_lease(limited, from.lease);
      }
      if (!held && held.error().code() != Code::not_found) co_return held;
      if (held && !is_certain) {
        if (outage() >= ttl_) GODWIT_CO_CHECK(co_await offer_successor(limited, from, to));
        co_return fail(
            Error(Code::precondition_failed,
                  "the primary still holds its lease: this node is partitioned from the primary")
                .with(outage() < ttl_ + patience() ? Retry::later : Retry::never));
      }
      world_.mark(is_certain ? "the lease of a primary is revoked"
                             : "the lease of a primary runs out");
    }
    if (options.automatic && !is_primary_dead() && silence() < ttl_) {
      co_return fail(
          Error(Code::precondition_failed, "the primary is reachable again").with(Retry::later));
    }
    co_return co_await end_epoch(limited, from, to, options);
  }

  World& world_;
  const LocalNode& node_;
  PrimaryRole& role_;
  const ReplicaSet& replicas_;
  Coordinator& coordinator_;
  const bool has_shared_coordinator_;
  const std::function<bool(const std::string&)> expects_takeover_;
  const std::chrono::seconds
      ttl_;  ///< the shortest lease period, and that of a heartbeat's promise
  std::chrono::seconds period_ = ttl_;  ///< the longest period that `lease_` may currently have
  std::list<Neighbour> others_;
  std::list<Neighbour> removed_;    ///< kept, because an exchange may still be in flight
  std::optional<Context> running_;  ///< the context of `run`
  TaskGroup heartbeats_{world_.executor()};
  LeaseId lease_ = 0;
  MonoTime lease_until_{};
  MonoTime called_ = MonoTime::min();     ///< when the last `renew` began
  MonoTime confirmed_ = MonoTime::min();  ///< when the last successful `confirm` was requested
  bool is_confirming_ = false;
  const std::uint64_t process_ = world_.random();  ///< see ClockReading
  MonoTime last_primary_heartbeat_{};
  MonoTime lease_checked_ = MonoTime::min();  ///< when this node last checked the primary's lease
  MonoTime offered_ = MonoTime::min();        ///< when this node last offered a successor
  /// The state whose primary this node has tried to replace, or from which it has stepped down.
  std::optional<GroupState> replaced_;
  std::optional<Error> coordinator_error_;  ///< the error of the last `renew`, if it failed
  StoreNames working_;                      ///< see Heartbeat
  bool is_stopping_ = false;
};

}  // namespace

std::unique_ptr<PrimaryLease> make_multi_node_lease(const LocalNode& node, const Cluster& cluster) {
  return std::make_unique<MultiNodeLease>(node, cluster);
}

}  // namespace godwit::primary
