#pragma once

#include <functional>

#include "coordination/coordinator.h"
#include "primary/succession.h"
#include "world/condition.h"
#include "world/key_locks.h"

namespace godwit::log {

/// This node's copy of the group's state, which names the primary and its possible successors.
///
/// A change takes effect at the coordinator, and spreads from there and with every message between
/// nodes. Without etcd or a witness, each node is its own coordinator, and the later state
/// prevails. Thread safety: engine executor only; calls may run concurrently.
class Roles {
 public:
  struct Options {
    std::string group;
    std::string first_primary;
    bool is_shared = false;  ///< All nodes have the same coordinator.
    /// Is called after each change, with the state before.
    std::function<void(const GroupState&)> on_change = {};
  };
  using Edit = std::function<Result<void>(GroupState&)>;

  /// `coordinator` must outlive this object.
  Roles(World& world, Coordinator& coordinator, Options options);

  /// The epoch is 0 until a coordinator or another node has responded.
  [[nodiscard]] const GroupState& state() const { return state_; }
  [[nodiscard]] std::uint32_t digest() const { return digest_; }
  [[nodiscard]] Appointment appointment() const;
  /// Returns when the primary or its lease has last changed.
  [[nodiscard]] MonoTime since() const { return since_; }
  /// Returns a token that is cancelled when the state's epoch changes.
  [[nodiscard]] const CancelToken& until_move() const { return move_.token(); }
  [[nodiscard]] Coordinator& coordinator() const { return coordinator_; }
  [[nodiscard]] bool is_shared() const { return options_.is_shared; }

  /// Adopts `state` if it is the later one.
  void learn(const GroupState& state);
  void learn_incidents(std::span<const Incident> incidents);
  /// Changes the veto without the coordinator, which learns of it with any node's next call.
  /// REQUIRES: this node has the primary.
  void set_veto(bool is_set);

  // Errors of both calls: the coordinator's; those of `edit`.

  /// Exchanges the state with the coordinator.
  [[nodiscard]] Task<void> sync(const Context& context);
  /// Applies `edit` to the latest state. `edit` may run several times. After a success, no earlier
  /// change of this node can still take effect.
  [[nodiscard]] Task<void> change(const Context& context, const Edit& edit);

 private:
  void adopt(GroupState state);
  [[nodiscard]] Task<void> attempt(const Context& context, const Edit& edit);

  World& world_;
  Coordinator& coordinator_;
  const Options options_;
  GroupState state_;
  std::uint32_t digest_ = 0;
  MonoTime since_;
  CancelSource move_;
  std::optional<GroupSnapshot> stored_;  ///< as last seen; saves a read
  bool is_unsure_ = false;               ///< A failed change may still take effect.
  KeyLocks turn_;
};

/// Returns the targets that may take over without an operator.
[[nodiscard]] Names named_in(const GroupState& state);
/// Names exactly `named`, among the stores with a seat.
void set_named(GroupState& state, const Names& named);
/// See Peer::has_seat. The first epoch gives a seat to each store of its config.
[[nodiscard]] bool has_seat_in(const GroupState& state, const std::string& store);
void set_seat_in(GroupState& state, const std::string& store, bool has_seat);

}  // namespace godwit::log
