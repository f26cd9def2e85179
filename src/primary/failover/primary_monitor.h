#pragma once

#include <optional>
#include <string>
#include <tuple>

#include "primary/commit/commit_gate.h"
#include "primary/failover/primary_mover.h"

namespace godwit::primary {

/// Tracks the primary's health, emits events about the primary, and starts automatic failovers.
/// Thread safety: engine executor only.
class PrimaryMonitor {
 public:
  /// All arguments must outlive this object.
  PrimaryMonitor(const LocalNode& node, PrimaryLease& lease, const CommitGate& gate)
      : node_(node), role_(node.role), lease_(lease), gate_(gate) {}

  /// Checks the primary, and has `mover` replace it when it is lost, until `context` ends.
  [[nodiscard]] asio::awaitable<void> run(Context context, PrimaryMover& mover);
  /// Starts to monitor the current primary if the epoch has changed, and emits events for `move`.
  void record_move(const MoveReport& move);
  /// Records the result of a put to the local `primary`, to detect a store that rejects writes.
  void record_put(const Member& primary, const Result<Receipt>& result);

  /// Returns true if the current primary is lost and cannot be replaced automatically.
  [[nodiscard]] bool is_failover_held() const { return hold_ && is_current(); }
  /// Checks that `max_per_day` allows another failover. Errors: precondition_failed.
  [[nodiscard]] Result<void> check_daily_limit() const;
  /// Returns why a primary that is reported as unhealthy is not about to be replaced.
  [[nodiscard]] std::optional<FailoverHold> hold() const;
  /// Fills in the fields about the primary's health and about failovers.
  void add_to(GroupStatus& status) const;
  /// Returns the number of failovers that this node has observed since it started.
  [[nodiscard]] std::uint64_t failovers() const { return failovers_; }

 private:
  /// Why a lost primary is not replaced.
  struct Obstacle {
    enum class Kind : std::uint8_t {
      disabled,
      paused,
      stopped,
      impossible,
      daily_limit,
      cooldown,
      failed_attempt
    };
    Kind kind;
    Error error;
  };
  using HoldCause = std::tuple<Obstacle::Kind, Code, Reason>;

  /// Returns false between a change of the primary and the following `record_move`.
  [[nodiscard]] bool is_current() const { return monitored_.epoch == role_.epoch(); }
  void check_primary(const Context& context);
  void check_blockage(const Member* local_primary);
  void check_coordinator();
  [[nodiscard]] Result<void> check_speed() const;
  [[nodiscard]] std::optional<Obstacle> check_failover_policy() const;
  [[nodiscard]] asio::awaitable<void> fail_over(const Context& context, PrimaryMover& mover);
  void emit(EventType type, const std::string& store, std::string message);

  const LocalNode& node_;
  PrimaryRole& role_;
  PrimaryLease& lease_;
  const CommitGate& gate_;
  GroupState monitored_;  ///< the next three fields describe `monitored_.primary`
  group::HealthTracker health_;
  bool is_lost_ = false;
  std::optional<FailoverHold> hold_;  ///< why a lost primary is not being replaced
  std::optional<Refusal> refusal_;    ///< set if the last put was rejected
  HoldCause hold_cause_;              ///< of `hold_`; each change of the cause has one event
  std::optional<Refusal> blockage_;   ///< see `check_blockage`
  MonoTime blocked_since_{};
  MonoTime overloaded_until_ = MonoTime::min();  ///< shortly after the last throttled put
  group::HealthTracker coordinator_health_;
  const WallTime started_ = node_.world.wall_now();
  std::uint64_t failovers_ = 0;
};

}  // namespace godwit::primary
