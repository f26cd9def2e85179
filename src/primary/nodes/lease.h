#pragma once

#include <list>

#include "primary/member.h"
#include "primary/nodes/remote_node.h"

// Decides when the primary may serve, and when it may be replaced. The promises of the targets
// already keep a replaced primary from committing with them. Two rules also keep it from serving
// reads, and from committing alone:
//
// 1. The primary serves while it holds a lease, or while every other node has acknowledged one of
//    its heartbeats within the last lease period. An outage of etcd therefore stops no request.
// 2. A node may replace the primary once the lease has expired, and the node has received no
//    heartbeat from the primary for one lease period.
//
// The nodes do not wait for the lease if the primary is evidently *dead*: it sends no heartbeats,
// and refuses the connections of most other nodes. A firewall can fake that evidence, so a primary
// whose heartbeats go unacknowledged *confirms* its lease before each call (decision 32).
//
// A witness is billed per request, so the primary renews its lease there only while a heartbeat is
// missing. Source: Gray, Cheriton: "Leases", SOSP 1989; Patroni's failsafe mode.
namespace godwit::log {

/// Returns the lease's period, which outlasts an election in etcd.
[[nodiscard]] std::chrono::seconds lease_period(const FailoverConfig& failover);

/// Errors of all calls: the coordinator's. Thread safety: engine executor only.
class Lease {
 public:
  /// All parts outlive the lease.
  struct Parts {
    Roles& roles;
    std::list<RemoteNode>& others;
    const std::list<Member>& own;
    std::function<void()> on_change;
  };

  Lease(World& world, Parts parts, const Policy& policy, const FailoverConfig& failover);

  /// Keeps the state current, and the primary's lease, until `context` is cancelled.
  [[nodiscard]] asio::awaitable<void> run(Context context);
  /// Takes notice of a change of the state.
  void wake() { changed_.notify_all(); }
  /// Returns the timeout of a step at the coordinator, which grows with a witness's latency.
  [[nodiscard]] std::chrono::seconds patience() const;
  [[nodiscard]] const std::optional<Error>& coordinator_error() const { return error_; }

  [[nodiscard]] bool is_primary() const;
  /// Checks that this node is the primary, and may serve by rule 1. Errors: unavailable.
  [[nodiscard]] Result<void> check_serving() const;
  /// Returns true if no node can have found this one dead before `time`. REQUIRES: `check_serving`.
  [[nodiscard]] bool is_confirmed(MonoTime time) const;
  /// Makes `is_confirmed` true, if the lease still exists. Concurrent calls share their requests.
  [[nodiscard]] Task<void> confirm(const Context& context, MonoTime time);

  /// Returns the primary's node, or null if that is this node.
  [[nodiscard]] RemoteNode* primary() const;
  /// Returns true if this node promises the primary not to replace it for a lease period.
  [[nodiscard]] bool follows() const { return !is_replaced(); }
  /// Returns for how long the primary has sent no heartbeat. REQUIRES: `primary`.
  [[nodiscard]] Duration silence() const;
  [[nodiscard]] bool finds_primary_dead() const;
  /// Returns true if the primary is dead, or has been silent for a lease period.
  [[nodiscard]] bool is_primary_lost() const;

  /// Returns true once the primary of another node can no longer serve, and false while it holds
  /// its lease. An operator's failover revokes the lease.
  [[nodiscard]] Task<bool> depose(const Context& context, bool is_automatic);
  /// Changes the primary with `edit`. This node neither serves nor follows meanwhile, and also
  /// afterwards if the change may have taken effect. Errors: also those of `edit`.
  [[nodiscard]] Task<void> replace(const Context& context, const Roles::Edit& edit);

 private:
  [[nodiscard]] const GroupState& state() const { return parts_.roles.state(); }
  [[nodiscard]] Coordinator& coordinator() const { return parts_.roles.coordinator(); }
  [[nodiscard]] std::ptrdiff_t count_seats() const;
  [[nodiscard]] bool has_lease() const;
  [[nodiscard]] bool is_replaced() const;
  [[nodiscard]] bool is_primary_dead() const;
  [[nodiscard]] bool is_quiet() const;
  [[nodiscard]] bool may_rest() const;
  [[nodiscard]] MonoTime next_call() const;

  [[nodiscard]] Task<void> renew(const Context& context);
  [[nodiscard]] Task<void> extend(const Context& context);
  [[nodiscard]] Task<void> acquire(const Context& context);

  World& world_;
  const Parts parts_;
  const bool has_quorum_;
  const Duration check_timeout_;
  const std::chrono::seconds shortest_period_;
  std::chrono::seconds period_ = shortest_period_;  ///< the longest that `lease_` may have now
  LeaseId lease_ = 0;
  MonoTime lease_until_{};
  MonoTime called_ = MonoTime::min();     ///< when the last `renew` began
  MonoTime confirmed_ = MonoTime::min();  ///< when the last successful `confirm` was requested
  MonoTime checked_ = MonoTime::min();    ///< when this node last checked the primary's lease
  bool is_confirming_ = false;
  bool is_replacing_ = false;
  /// The epoch and the lease whose primary this node has tried to replace.
  std::optional<std::pair<std::uint32_t, LeaseId>> replaced_;
  std::optional<Error> error_;  ///< of the last `renew`
  ConditionVariable changed_;
  ConditionVariable confirmation_;
};

}  // namespace godwit::log
