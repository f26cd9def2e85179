#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "coordination/coordinator.h"
#include "godwit/types.h"
#include "world/context.h"

namespace godwit::group {}
namespace godwit::primary {
using namespace group;  // TEMPORARY

/// Tracks which store of a group is the primary, and blocks writes while the role changes.
///
/// The state is changed at the coordinator. Nodes also gossip the state, and the newest wins. They
/// therefore learn of a new primary immediately, even without a shared coordinator, and can
/// repopulate a coordinator that has lost its data.
/// Errors of all calls: coordinator errors. Thread safety: engine executor only.
class PrimaryRole {
 public:
  struct Options {
    std::string group;
    std::string first;  ///< the initial primary of a new group
    std::set<std::string> stores = {};
    std::function<void(const GroupState&)> on_change = {};  ///< runs before waiters are woken
  };
  /// The epoch is 0 until `sync` or `learn`. `coordinator` must outlive this object.
  PrimaryRole(World& world, Coordinator& coordinator, Options options);
  PrimaryRole(PrimaryRole&&) = delete;

  [[nodiscard]] const GroupState& state() const { return state_; }
  [[nodiscard]] const std::string& primary() const { return state_.primary; }
  [[nodiscard]] std::uint32_t epoch() const { return state_.epoch; }
  /// Returns when this node last learned of a new primary or lease, or else when it started.
  [[nodiscard]] MonoTime since() const { return since_; }

  /// Adds a store that may become the primary.
  void add_store(const std::string& store) { options_.stores.insert(store); }

  /// Adopts `heard` if it is newer. Errors: not_found if its primary is not in this node's config.
  Result<void> learn(const GroupState& heard);
  /// Brings this node and the coordinator to the newer of their two states.
  [[nodiscard]] Task<void> sync(const Context& context);
  /// `change` syncs, and then applies `edit` to the state with compare-and-swap, retrying after a
  /// concurrent change. Additional errors: the error of `edit`.
  using Edit = std::function<Result<void>(GroupState&)>;
  [[nodiscard]] Task<void> change(const Context& context, const Edit& edit);
  /// Makes `to` the primary in the next epoch.
  /// Additional errors: precondition_failed if the epoch or the lease differs from that in `from`.
  [[nodiscard]] Task<void> move(const Context& context, GroupState from, const std::string& to,
                                MoveKind kind);

  /// Waits until the state changes, `wake` is called, or `longest` has passed.
  /// Errors: cancelled, timed_out.
  [[nodiscard]] Task<void> until_changed(const Context& context, Duration longest) const;
  void wake() { std::exchange(news_, CancelSource()).cancel(); }

  /// Counts a local write as in flight during its lifetime. Do not create one while `is_held`.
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
  /// Blocks new writes until `release_writes`, and waits for the writes in flight.
  /// Errors: cancelled, timed_out.
  [[nodiscard]] Task<void> block_writes(const Context& context);
  void release_writes();
  [[nodiscard]] bool has_writes() const { return writes_ > 0; }
  [[nodiscard]] bool is_held() const { return is_held_; }
  /// Returns a token that `give_up` and failovers cancel, to abandon requests to the old primary.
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

}  // namespace godwit::primary
