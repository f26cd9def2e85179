#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "coordination/coordinator.h"
#include "godwit/types.h"
#include "world/context.h"

namespace godwit::topology {

/// Which store of a group is its primary, and the gate that writes go through: while another store
/// takes over they wait.
///
/// The state changes at the coordinator. Nodes also pass it on to one another, and the newest
/// counts: so they learn of a move at once, need no common coordinator for that, and fill one again
/// that has lost its data.
/// Failure of all calls: the coordinator's. Concurrency: engine executor.
class PrimaryRole {
 public:
  struct Options {
    std::string group;
    std::string first;  ///< the primary of a new group
    std::set<std::string> stores = {};
    std::function<void(const GroupState&)> on_change = {};  ///< before anybody acts on it
  };
  /// The epoch is 0 until `sync` or `learn`. `coordinator` outlives this.
  PrimaryRole(World& world, Coordinator& coordinator, Options options);
  PrimaryRole(PrimaryRole&&) = delete;

  [[nodiscard]] const GroupState& state() const { return state_; }
  [[nodiscard]] const std::string& primary() const { return state_.primary; }
  [[nodiscard]] std::uint32_t epoch() const { return state_.epoch; }
  /// When this node last learned of another primary or lease, or began.
  [[nodiscard]] MonoTime since() const { return since_; }

  /// One more that may become the primary.
  void add_store(const std::string& store) { options_.stores.insert(store); }

  /// Takes a state if it is newer. Failure: not_found for a primary that this node does not know.
  Result<void> learn(const GroupState& heard);
  /// Afterwards this node and the coordinator both have the newer of their states.
  [[nodiscard]] Task<void> sync(const Context& context);
  /// The same, and applies `edit` to that state: again if another node changes it meanwhile.
  /// Failure also: that of `edit`.
  using Edit = std::function<Result<void>(GroupState&)>;
  [[nodiscard]] Task<void> change(const Context& context, const Edit& edit);
  /// Makes another store the primary, from the next epoch on. Failure also: precondition_failed
  /// where the epoch or the lease is no longer that of `from`.
  [[nodiscard]] Task<void> move(const Context& context, GroupState from, const std::string& to,
                                MoveKind kind);

  /// Returns when something here has changed, at `wake`, or after `longest`. Failure: cancelled,
  /// timed_out.
  [[nodiscard]] Task<void> until_changed(const Context& context, Duration longest) const;
  void wake() { std::exchange(news_, CancelSource()).cancel(); }

  /// A write that is under way here, until it is destroyed. None begins while `is_held`.
  class Write {
   public:
    explicit Write(PrimaryRole& role) : role_(role) { ++role.writes_; }
    Write(Write&&) = delete;
    ~Write() {
      if (--role_.writes_ == 0 && role_.is_held_) role_.wake();
    }

   private:
    PrimaryRole& role_;
  };
  /// No write begins until `release_writes`; returns when none is under way. Failure: cancelled,
  /// timed_out.
  [[nodiscard]] Task<void> hold_writes(const Context& context);
  void release_writes();
  [[nodiscard]] bool has_writes() const { return writes_ > 0; }
  [[nodiscard]] bool is_held() const { return is_held_; }
  /// Cancelled by `give_up`, and by a failover: what was sent to the primary is not waited for.
  [[nodiscard]] const CancelToken& given_up() const { return given_up_.token(); }
  void give_up() { std::exchange(given_up_, CancelSource()).cancel(); }

 private:
  World& world_;
  Coordinator& coordinator_;
  Options options_;
  GroupState state_;
  MonoTime since_;
  std::size_t writes_ = 0;
  bool is_held_ = false;
  CancelSource given_up_;
  CancelSource news_;
};

}  // namespace godwit::topology
