#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "group/failure_detector.h"
#include "group/group.h"
#include "primary/role/other_node.h"
#include "primary/role/primary_role.h"

namespace godwit::primary {

using group::Member;
using group::ReplicaSet;
using group::StoreNames;

/// How long a target may serve reads after asking for a read lease. See LocalReads.
inline constexpr Duration kReadLeasePeriod = std::chrono::seconds(2);

/// Where the primary is served. Exactly one field is set.
struct PrimaryLocation {
  Member* local = nullptr;
  OtherNode* remote = nullptr;

  [[nodiscard]] replica::Peer& peer() const {
    if (local != nullptr) return *local->replica;
    return remote->replica();
  }
};

/// This node's view of the node that serves a store. The defaults describe this node itself.
struct NodeView {
  OtherNode* remote = nullptr;
  bool is_reachable = true;  ///< responded within the last lease period and is not known to be down
  bool knows_epoch = true;   ///< reported the current epoch in response to the last heartbeat
  bool can_use_coordinator = true;
  bool is_stopping = false;
  bool is_reconfiguring = false;  ///< another node reports PrimaryRole::delays_large_writes
  bool forwards_streams = false;  ///< see PrimaryRole::forwarded_streams
  RemoteClock clock = {};
  std::uint64_t restarts = 0;  ///< grows whenever a heartbeat comes from another process
  HybridTime time = {};  ///< at least the timestamp of any write that the node has made; 0: unknown
  Duration round_trip{};           ///< of this node's heartbeats, smoothed
  Duration primary_round_trip{};   ///< as the node reports it; 0: unknown
  bool reads_locally = false;      ///< as the node reports it
  std::string failover_hold = {};  ///< see Heartbeat
};

/// Decides which node may serve the primary, when the primary is lost, and when it may be replaced.
/// The factories below describe the two protocols. Their `node` must outlive the lease.
/// Thread safety: engine executor only.
class PrimaryLease {
 public:
  virtual ~PrimaryLease() = default;

  /// Keeps this node's right to serve, until `context` ends.
  [[nodiscard]] virtual asio::awaitable<void> run(Context context) = 0;

  // Which node may serve the primary.

  [[nodiscard]] virtual PrimaryLocation locate_primary() const = 0;
  [[nodiscard]] virtual NodeView node_of(const std::string& store) const = 0;
  /// Refreshes this node's view of the node that serves `store`, ahead of the next heartbeat.
  [[nodiscard]] virtual asio::awaitable<void> refresh(const Context& context,
                                                      const std::string& store) = 0;
  /// Handles a heartbeat from another node and returns the response.
  [[nodiscard]] virtual Heartbeat receive(const Heartbeat& heartbeat) = 0;
  /// Checks that the primary's node accepts calls, as far as this node knows. Errors: unavailable.
  [[nodiscard]] virtual Result<void> check_serving() const = 0;
  /// Returns true if no other node can have replaced the local primary before `time`. The lease
  /// alone does not prove that, because it may have been revoked. REQUIRES: `check_serving`.
  [[nodiscard]] virtual bool is_confirmed(MonoTime time) const = 0;
  /// Makes `is_confirmed` true by asking the coordinator, if the lease still exists. Concurrent
  /// calls share requests. Errors: unavailable, cancelled, timed_out.
  [[nodiscard]] virtual Task<void> confirm(const Context& context, MonoTime time) = 0;
  /// Returns true if `reading` was taken from the clock of this process.
  [[nodiscard]] virtual bool is_own(const ClockReading& reading) const = 0;
  /// Returns true if the primary is local and may be read without waiting for a role change.
  [[nodiscard]] virtual bool may_read_primary() const = 0;
  /// Returns the error of the last call to etcd or the witness, if that call has failed.
  [[nodiscard]] virtual std::optional<Error> coordinator_error() const = 0;

  // Failure detection.

  /// Returns whether the primary works, or nullopt if it is too early to tell. Call after each tick
  /// of the failure detector.
  [[nodiscard]] virtual std::optional<Result<void>> assess_primary() = 0;
  /// Returns the health to report for the primary until `assess_primary` has given a result.
  [[nodiscard]] virtual Health provisional_health() const = 0;
  [[nodiscard]] virtual bool is_primary_lost() const = 0;

  // Changing the primary.

  /// Checks that the group is able to fail over without an operator. Errors: precondition_failed.
  [[nodiscard]] virtual Result<void> check_automatic_failover() const = 0;
  /// Returns the targets whose store or node does not respond. A switchover may ping only one.
  [[nodiscard]] virtual asio::awaitable<StoreNames> unreachable_targets(
      const Context& context, const MoveOptions& options) = 0;
  /// Checks that a failover to `successor` cannot hide acknowledged writes. The successor can read
  /// neither the `unreachable` targets nor those that its own node does not reach. An empty
  /// `successor` stands for this node. Errors: unavailable.
  [[nodiscard]] virtual Result<void> check_quorum(const StoreNames& unreachable,
                                                  const std::string& successor) const = 0;
  /// Returns the deadline for a failover, starting now, to ask the targets which keys they hold.
  [[nodiscard]] virtual MonoTime query_deadline() const = 0;
  /// Makes `to` the primary. Errors: coordinator errors; precondition_failed if a remote primary is
  /// alive, with Retry::later while its lease may be about to expire.
  [[nodiscard]] virtual Task<void> promote(const Context& context, const std::string& to,
                                           const MoveOptions& options) = 0;
  /// Replaces the other nodes. A removed node must still outlive the lease.
  /// REQUIRES: `run` has started, and the group has several nodes before and after.
  virtual void set_nodes(const std::vector<OtherNode*>& nodes) = 0;
  /// Prepares a planned shutdown. Calls `switch_over` if another node should take over the primary.
  [[nodiscard]] virtual asio::awaitable<void> leave(
      const Context& context, std::function<asio::awaitable<void>()> switch_over) = 0;
};

/// Is asked before this node makes `to` the primary in place of `from`, and prevents the move by
/// failing. May take long. The move may still fail afterwards. An empty function allows all moves.
using MoveGate = std::function<Task<void>(const Context& context, const std::string& from,
                                          const std::string& to, const MoveOptions& options)>;

/// The stores and the state of this node, which the lease and the other parts share.
struct LocalNode {
  World& world;
  group::Group& group;
  PrimaryRole& role;
  group::FailureDetector& detector;  ///< checks `watched_store`
  const FailoverConfig& failover;
  /// See PrimaryReplicaOptions.
  std::function<bool(bool is_failing)> offer_to_region = [](bool) { return false; };
  MoveGate may_move = {};

  /// Returns the primary if it is local, and otherwise the local store that is first in line to
  /// become the primary.
  [[nodiscard]] Member& watched_store() const;
  /// Pings the local targets, or just the target `only`, and returns those that do not respond.
  [[nodiscard]] asio::awaitable<StoreNames> ping_targets(const Context& context,
                                                         std::string only = {}) const;
  /// Proves that the local `candidate` can write, to its store and to its catalog.
  /// Errors: no_space if the store is full but works; otherwise the error of either write.
  [[nodiscard]] Task<void> probe_candidate(const Context& context, Member& candidate) const;
  /// Returns whether the local `primary` works, or nullopt before the detector's first check.
  [[nodiscard]] std::optional<Result<void>> assess(const Member& primary) const;
};

/// Returns the IDs of all writes that `store` has seen or begun.
[[nodiscard]] catalog::VersionVector begun_writes(const Member& store);

/// The rest of a group with several nodes. The referenced objects must outlive the lease.
struct Cluster {
  std::vector<OtherNode*> nodes;
  Coordinator& coordinator;
  bool has_shared_coordinator = false;  ///< false: `coordinator` is local to this node
  std::function<bool(const std::string& region)> expects_takeover = {};  ///< may be null
};

/// Creates the lease for a node that serves all stores. The node may always serve, because no other
/// node can be promoted. It pings every store, so that a second process can detect that the stores
/// are in use (group::is_served).
[[nodiscard]] std::unique_ptr<PrimaryLease> make_single_node_lease(const LocalNode& node);

/// Creates the lease for a group with several nodes. Two rules prevent two primaries:
///
/// 1. The primary serves while it holds a lease, or while every other node has acknowledged one of
///    its heartbeats within the last lease period. It therefore survives an etcd outage.
/// 2. A node may replace the primary once the lease has expired and the node has received no
///    heartbeat from the primary for one lease period.
///
///   t=0    The primary renews its 3 s lease and its heartbeats are acked. Then it is partitioned.
///   t=2.7  The primary stops serving: 3 s after it sent the renewal, less 10% for clock drift.
///   t=3    The lease expires. Two targets race to compare-and-swap the group state; one wins.
///   t=3.1  The new primary notifies the other nodes, acquires a lease, and serves.
///
/// The nodes do not wait for the lease if the primary is evidently dead: it sends no heartbeats and
/// refuses connections from a majority of the other nodes. A firewall can fake that evidence, so a
/// primary whose heartbeats go unacknowledged checks its lease before each call (decision 0032).
///
/// A primary that keeps its lease but cannot commit steps down (decision 0039). If its store or its
/// catalog has failed, the primary's node chooses a target. If the node reaches too few targets, a
/// target that could commit offers itself through etcd, and the primary's node promotes that
/// target. The same happens if most nodes cannot call the primary's node. In all cases the primary
/// stops serving before the group state changes.
///
/// A new or restarted primary does not know its predecessor's read leases. Before serving, it waits
/// until each in-sync target has answered a heartbeat, which ends that target's read lease, or
/// until all read leases have expired.
///
/// A witness is billed per request, so the primary renews its lease there only while a heartbeat is
/// missing, and the nodes of a healthy group read the state once in a minute or more. While a
/// heartbeat is missing, the lease lasts long enough for the renewals at a slow witness to overlap.
///
/// Without a shared coordinator, each node has a local coordinator that always grants the lease. A
/// primary that was stopped or frozen still contacts the other nodes before it serves again.
///
/// Each majority is one of nodes, however many stores a node serves.
///
/// Source: Gray, Cheriton: "Leases", SOSP 1989. The second half of rule 1 is Patroni's failsafe
/// mode.
[[nodiscard]] std::unique_ptr<PrimaryLease> make_multi_node_lease(const LocalNode& node,
                                                                  const Cluster& cluster);

}  // namespace godwit::primary
