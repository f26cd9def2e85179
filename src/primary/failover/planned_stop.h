#pragma once

#include "primary/failover/primary_mover.h"
#include "primary/role/members.h"

namespace godwit::primary {

/// Stops a node so that no acknowledged write is lost: the primary hands its role to a target that
/// has all writes, or else keeps its lagging targets from taking over while the node is down.
/// Thread safety: engine executor only.
class PlannedStop {
 public:
  /// `weak_writes` is WriteRouter::weak_writes. All arguments must outlive this object.
  PlannedStop(const LocalNode& node, PrimaryLease& lease, PrimaryMover& mover, Members& members,
              const catalog::VersionVector& weak_writes)
      : node_(node), lease_(lease), mover_(mover), members_(members), weak_writes_(weak_writes) {}

  /// Begins the stop: if this node is the primary, switches over to another node. Emits an event if
  /// no switchover succeeds before `context` ends.
  [[nodiscard]] asio::awaitable<void> hand_over(const Context& context);
  /// Ends the stop. If the primary is still local and its targets may lack acknowledged writes,
  /// blocks all further writes and records the lagging targets as behind. Close the group next.
  /// Errors: coordinator errors; cancelled, timed_out.
  [[nodiscard]] Task<void> hold_failover(const Context& context);

 private:
  [[nodiscard]] asio::awaitable<void> switch_over(const Context& context);

  const LocalNode& node_;
  PrimaryLease& lease_;
  PrimaryMover& mover_;
  Members& members_;
  const catalog::VersionVector& weak_writes_;
};

}  // namespace godwit::primary
