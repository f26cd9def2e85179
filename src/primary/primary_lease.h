#pragma once

#include <optional>
#include <string>
#include <vector>

#include "group/group.h"
#include "primary/other_node.h"
#include "primary/primary_role.h"

namespace godwit::group {}
namespace godwit::primary {
using namespace group;  // TEMPORARY

/// Decides, in a group with one node per store, whether the primary's node may serve and when the
/// other nodes may replace it. The two rules are mutually exclusive:
///
/// 1. The primary serves while it holds a lease, or while every other node has acknowledged one of
///    its heartbeats within the last lease period. It therefore survives an etcd outage.
/// 2. A node may replace the primary once the lease has expired and the node has received no
///    heartbeat from the primary for one lease period.
///
///   t=0    S renews its 3 s lease, and N and F acknowledge its heartbeats. Then S is partitioned.
///   t=2.7  S stops serving. It counts from its request, and allows 10% for clock drift.
///   t=3    The lease expires. N and F both try to swap the coordinator's state, and one wins.
///   t=3.1  The new primary notifies the other nodes, acquires a lease, and serves.
///
/// The nodes do not wait for the lease if the primary is evidently dead: it sends no heartbeats and
/// refuses connections from a majority of the other nodes. If that evidence is wrong, there are two
/// primaries until the old one contacts the coordinator. This can cause conflicts, but loses no
/// write.
///
/// Without etcd, each node has a local coordinator that always grants the lease. A primary that was
/// stopped or frozen still contacts the other nodes before it serves again.
///
/// Source: Gray, Cheriton: "Leases", SOSP 1989. The second half of rule 1 is Patroni's failsafe
/// mode. Thread safety: engine executor only.
class PrimaryLease {
 public:
  struct Options {
    std::vector<OtherNode*> others;  ///< must outlive this object
    std::chrono::seconds ttl{};
    Duration timeout{};  ///< per heartbeat
  };
  /// REQUIRES: `stores` has exactly one local member. All references outlive this object.
  PrimaryLease(World& world, Coordinator& coordinator, PrimaryRole& role, const Group& stores,
               const Options& options);

  /// Sends heartbeats, and renews the lease while this node is the primary, until `context` ends.
  [[nodiscard]] asio::awaitable<void> run(Context context);
  /// Handles a heartbeat from another node and returns the response.
  [[nodiscard]] Heartbeat receive(const Heartbeat& heartbeat);
  /// Exchange heartbeats now, with the node of `store` or with all nodes that are not fenced.
  [[nodiscard]] asio::awaitable<void> exchange(const Context& context, const std::string& store);
  [[nodiscard]] asio::awaitable<void> exchange_all(const Context& context);
  void set_store_reachable(bool answers) { store_is_reachable_ = answers; }
  void set_stopping() { is_stopping_ = true; }

  /// This node's view of another node.
  struct Neighbour {
    OtherNode* node = nullptr;
    Heartbeat heard = {};  ///< the last heartbeat response
    /// The error of the last exchange, if it failed.
    std::optional<Error> failure = Error(Code::unavailable, "the node has not responded yet");
    MonoTime answers_until{};  ///< the node counts as reachable until this time
    MonoTime follows_until{};  ///< end of its promise not to fail over, in the epoch of `heard`
    int refusals = 0;          ///< consecutive refused connections
  };
  /// Returns the node that serves `store`, or null for this node's store.
  [[nodiscard]] const Neighbour* find(const std::string& store) const;
  /// Returns the error of the last coordinator operation, or nullopt if it succeeded.
  [[nodiscard]] const std::optional<Error>& trouble() const { return trouble_; }

  /// Returns true if this node is the primary and may serve under rule 1.
  [[nodiscard]] bool may_serve() const;
  /// Stops serving until a new lease is acquired. Call before handing over the primary role,
  /// because the change may take effect even if its response is lost.
  void step_down() { replaced_ = role_.state(); }

  /// Returns true if the remote primary is evidently dead or has been silent for one lease period.
  [[nodiscard]] bool is_primary_lost() const;
  /// Promotes `to` in place of the remote primary, under rule 2. A manual failover (`automatic` is
  /// false) revokes the lease instead of waiting for it.
  /// Errors: coordinator errors; precondition_failed if the primary is alive, with Retry::later
  /// while its lease may be about to expire.
  [[nodiscard]] Task<void> replace_primary(const Context& context, const std::string& to,
                                           const MoveOptions& options);

 private:
  [[nodiscard]] asio::awaitable<void> send_heartbeats(Context context, Neighbour& other);
  [[nodiscard]] asio::awaitable<void> exchange(Context context, Neighbour& other);
  [[nodiscard]] Heartbeat own_heartbeat() const;
  [[nodiscard]] Task<void> keep(const Context& context);
  [[nodiscard]] Task<void> acquire(const Context& context);
  [[nodiscard]] bool is_primary() const { return role_.epoch() > 0 && role_.primary() == own_; }
  [[nodiscard]] bool has_lease() const {
    return lease_ != 0 && lease_ == role_.state().lease && !is_replaced();
  }
  [[nodiscard]] bool is_replaced() const;
  [[nodiscard]] Duration silence() const;
  [[nodiscard]] bool finds_primary_dead() const;
  [[nodiscard]] bool is_primary_dead() const;
  [[nodiscard]] MonoTime end_of_lease(MonoTime asked) const {
    return asked + Duration(ttl_) * 9 / 10;
  }

  World& world_;
  Coordinator& coordinator_;
  PrimaryRole& role_;
  const Group& stores_;
  const std::string own_;  ///< the name of this node's store
  const std::chrono::seconds ttl_;
  const Duration timeout_;
  std::vector<Neighbour> others_;
  LeaseId lease_ = 0;
  MonoTime lease_until_{};
  MonoTime primary_heard_{};  ///< when the primary's last heartbeat arrived
  /// The state whose primary this node has tried to replace or has given up.
  std::optional<GroupState> replaced_;
  std::optional<Error> trouble_;
  bool store_is_reachable_ = false;
  bool is_stopping_ = false;
};

}  // namespace godwit::primary
