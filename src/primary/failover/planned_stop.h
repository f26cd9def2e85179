#pragma once

#include "primary/failover/primary_mover.h"
#include "primary/role/members.h"

namespace godwit::primary {

/// Stops a node so that no acknowledged write is lost. One rule ensures that: from the start of a
/// stop until the targets hold its acknowledged writes, the primary vetoes automatic failovers.
///
///   t=0   SIGTERM. The primary sets its FailoverVeto, so a kill during the drain loses nothing.
///   t=20  No target has caught up, so the switchover fails. The process exits, and the veto stays.
///   t=25  The primary's next process starts, on this node or on another node of the region.
///   t=60  The targets have caught up, and that process lifts the veto.
///
/// A new epoch ends the veto too, whether it begins with a switchover or an operator's failover.
/// The veto changes no target's standing, so commits need as many copies as before.
/// Thread safety: engine executor only.
class PlannedStop {
 public:
  /// All arguments must outlive this object.
  PlannedStop(const LocalNode& node, PrimaryLease& lease, PrimaryMover& mover,
              const Members& members)
      : node_(node), lease_(lease), mover_(mover), members_(members) {}

  /// Lifts the veto of an earlier process, and sends each change of the veto to the coordinator,
  /// until `context` ends.
  [[nodiscard]] asio::awaitable<void> run(Context context);

  /// Call before each write. The mode of the writes that precede this process or this epoch is
  /// unknown, so the targets may lack any of them.
  void record_inherited_writes(const Member& primary);
  /// Call before acknowledging a write in a weaker mode than the group's.
  void record_weak_write(const Member& primary);

  /// Begins the stop, and sets the veto if the primary is local and needs one. Call before waiting
  /// for anything. Requests are still served. Idempotent.
  void begin();
  /// Calls `begin`. If this node is the primary, switches over to another node. Emits an event if
  /// no switchover succeeds before `context` ends.
  [[nodiscard]] asio::awaitable<void> hand_over(const Context& context);
  /// Ends the stop. If the local primary has a veto, blocks all further writes, lifts the veto if
  /// possible, and informs the other nodes and the coordinator. Close the group next.
  /// Errors: coordinator errors; cancelled, timed_out.
  [[nodiscard]] Task<void> finish(const Context& context);

 private:
  [[nodiscard]] const Member* replaceable_primary() const;
  [[nodiscard]] bool has_veto() const;
  [[nodiscard]] bool has_weak_writes(const replica::Peer& target) const;
  [[nodiscard]] asio::awaitable<bool> are_writes_safe(const Context& context);
  [[nodiscard]] asio::awaitable<void> switch_over(const Context& context);

  const LocalNode& node_;
  PrimaryRole& role_ = node_.role;
  PrimaryLease& lease_;
  PrimaryMover& mover_;
  const Members& members_;
  /// Covers the inherited writes, and those of a weaker mode. Unless the group is `async`, a later
  /// write has its copies or has failed, and must not keep a target from taking over.
  catalog::VersionVector weak_writes_;
  std::uint32_t inherited_in_ = 0;  ///< the epoch whose inherited writes `weak_writes_` covers
  bool is_stopping_ = false;
};

}  // namespace godwit::primary
