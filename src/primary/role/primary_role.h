#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "coordination/coordinator.h"
#include "group/interface/group_interface.h"
#include "replica/state/types.h"
#include "world/condition.h"

namespace godwit::primary {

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
    std::string initial_primary;        ///< the primary of a new group
    std::set<std::string> stores = {};  ///< the stores that may become the primary
    bool is_shared = false;             ///< other nodes use the same coordinator
    /// The primary's node can record a target as behind without the other nodes learning of it.
    bool may_hide_changes = false;
    bool records_creation = false;  ///< a new group sets GroupState::created
    std::function<void(const GroupState&)> on_change = {};  ///< runs before waiters are woken
    /// Edits the state for `move`.
    std::function<void(GroupState&, const std::string&, MoveKind)> promote = &GroupState::promote;
    /// Adds the incident to the state that `promote` has edited.
    std::function<void(GroupState&, const MoveOptions&)> record_move = {};
  };
  /// The epoch is 0 until `sync` or `learn`. `coordinator` must outlive this object.
  PrimaryRole(World& world, Coordinator& coordinator, Options options);
  PrimaryRole(PrimaryRole&&) = delete;

  [[nodiscard]] const Coordinator& coordinator() const { return coordinator_; }
  [[nodiscard]] const GroupState& state() const { return state_; }
  [[nodiscard]] const std::string& primary() const { return state_.primary; }
  [[nodiscard]] std::uint32_t epoch() const { return state_.epoch; }
  /// Returns when this node last learned of a new primary or lease, or else when it started.
  [[nodiscard]] MonoTime since() const { return since_; }

  /// Returns true if this process cannot have missed a change of the members that an earlier
  /// process of this node has made, or that is still on its way to the coordinator.
  [[nodiscard]] bool is_verified() const {
    return !options_.is_shared || has_swapped_ || (first_epoch_ && state_.epoch > *first_epoch_);
  }
  /// Checks that a write that was pushed in `epoch` may be acknowledged.
  /// Errors: unavailable if this node knows a later epoch, whichever store is its primary.
  [[nodiscard]] Result<void> check_writer(std::uint32_t epoch) const;
  /// Returns why the state may be outdated, if it may. Writes and `change` fail with this error.
  [[nodiscard]] const std::optional<Error>& hold() const { return hold_; }
  void set_hold(std::optional<Error> hold) { hold_ = std::move(hold); }
  /// Adds a store that may become the primary.
  void add_store(const std::string& store) { options_.stores.insert(store); }
  void remove_store(const std::string& store) { options_.stores.erase(store); }

  /// Adopts `state` if it is newer. Errors: not_found if its primary is not in this node's config;
  /// corrupted if `state` is malformed.
  Result<void> learn(const GroupState& state);
  /// Merges `incidents` into the state. Returns true if the state has changed.
  bool learn_incidents(std::span<const Incident> incidents);
  /// Returns `digest_of` the state's incidents.
  [[nodiscard]] std::uint32_t incident_digest() const { return incident_digest_; }
  /// Change the veto at once. Heartbeats and `sync` spread it. REQUIRES: the primary is local.
  void set_veto();
  void lift_veto();
  /// Compares this node's group state with the coordinator's, and updates whichever is older.
  [[nodiscard]] Task<void> sync(const Context& context);
  using Edit = std::function<Result<void>(GroupState&)>;
  /// Calls `sync`, then applies `edit` to the group state with compare-and-swap, retrying after a
  /// concurrent change. Additional errors: the error of `edit`. An error has
  /// Outcome::not_applied only if the change can never take effect.
  [[nodiscard]] Task<void> change(const Context& context, const Edit& edit);
  /// Makes `to` the primary in the next epoch.
  /// Additional errors: precondition_failed if the epoch or the lease differs from that in `from`,
  /// if `to` is paused, for an automatic move if the members have changed or the primary has a
  /// veto, or for an automatic failback that an operator has paused or cancelled.
  [[nodiscard]] Task<void> move(const Context& context, GroupState from, const std::string& to,
                                const MoveOptions& options);

  /// Paces a background loop: sleeps for `interval`, but returns early when the state changes,
  /// when `block_writes` has drained the writes, when writes are unblocked, or when `context` ends.
  [[nodiscard]] asio::awaitable<void> sleep(const Context& context, Duration interval);
  /// Returns the condition on which calls wait for the primary. It is notified when this object
  /// changes, after each heartbeat, lease renewal and store check, and when a failover is on hold.
  [[nodiscard]] ConditionVariable& availability() { return availability_; }

  /// Starts a switchover, a failover or a change of targets. These exclude each other, and delay
  /// new large writes. REQUIRES: `is_reconfiguring` is false.
  void begin_reconfiguration() {
    GODWIT_ASSERT(!is_reconfiguring_);
    is_reconfiguring_ = true;
  }
  /// Ends the reconfiguration, and unblocks writes.
  void end_reconfiguration();
  [[nodiscard]] bool is_reconfiguring() const { return is_reconfiguring_; }
  [[nodiscard]] bool delays_large_writes() const { return is_reconfiguring_ && !admits_large_; }

  /// Counts a local write as in flight during its lifetime.
  /// REQUIRES: writes are not blocked, unless the write stores a record of the outbox.
  class WriteInFlight {
   public:
    WriteInFlight(PrimaryRole& role, const replica::ClientWrite& write);
    WriteInFlight(WriteInFlight&&) = delete;
    ~WriteInFlight();

   private:
    PrimaryRole& role_;
    const std::uint64_t number_;
  };
  [[nodiscard]] bool has_writes() const { return writes_ > 0; }
  /// Counts the streamed writes that this node is forwarding. A stream cannot be sent again to the
  /// next primary, so a switchover waits for these writes, even if they have not arrived yet.
  [[nodiscard]] std::size_t& forwarded_streams() { return forwarded_streams_; }
  /// Returns true from `drain_large_writes` until `end_reconfiguration`.
  [[nodiscard]] bool is_draining() const { return is_draining_; }
  // The next four calls require a reconfiguration. Errors: cancelled, timed_out.
  /// Waits until no large write is in flight.
  [[nodiscard]] Task<void> until_no_large_writes(const Context& context);
  /// Admits new large writes for a second, and then until those that were in flight at the call
  /// have ended or `latest` has come.
  [[nodiscard]] Task<void> admit_large_writes(const Context& context, MonoTime latest);
  /// Waits until no write with a streamed body is in flight. After `patience`, interrupts the
  /// bodies that clients are still sending, and waits a little longer.
  [[nodiscard]] Task<void> drain_large_writes(const Context& context, Duration patience);
  /// Blocks new writes until `end_reconfiguration`, and waits for the writes in flight.
  [[nodiscard]] Task<void> block_writes(const Context& context);
  [[nodiscard]] bool blocks_writes() const { return blocks_writes_; }

  /// Returns the cancellation token for requests to the primary. A failover cancels these requests.
  [[nodiscard]] const CancelToken& abandoned() const { return abandoned_.token(); }
  void abandon_primary() { std::exchange(abandoned_, CancelSource()).cancel(); }

 private:
  void learn_veto(FailoverVeto veto);

  World& world_;
  Coordinator& coordinator_;
  Options options_;
  GroupState state_;
  std::uint32_t incident_digest_ = 0;
  std::optional<Error> hold_;
  MonoTime since_;
  bool has_swapped_ = false;
  std::optional<std::uint32_t> first_epoch_;  ///< that this process has read from the coordinator
  std::size_t writes_ = 0;                    ///< local writes in flight
  std::uint64_t next_write_ = 0;              ///< numbers the writes in the order of their start
  std::map<std::uint64_t, const transfer::Incoming*> streamed_;  ///< the large `writes_`
  std::size_t forwarded_streams_ = 0;
  bool is_reconfiguring_ = false;
  bool admits_large_ = false;
  bool is_draining_ = false;
  bool blocks_writes_ = false;
  CancelSource abandoned_;
  ConditionVariable changed_;  ///< ends `sleep`
  ConditionVariable availability_;
};

/// Returns the error for an automatic failover whose checks are outdated.
[[nodiscard]] std::unexpected<Error> members_changed();
/// Returns the error for an automatic failover that a FailoverVeto forbids.
[[nodiscard]] Error vetoed();
/// Returns the error for a change of the primary that lost a race in which `winner` was promoted.
[[nodiscard]] std::unexpected<Error> already_promoted(const std::string& winner);

}  // namespace godwit::primary
