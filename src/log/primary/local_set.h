#pragma once

#include "log/primary/replica_set.h"

namespace godwit::log {

/// The stores of a group that one process serves. Their logs alone order the epochs.
class LocalSet final : public ReplicaSet {
 public:
  /// `stores` has the configured primary, and then the targets by priority.
  LocalSet(World& world, std::span<const Setup> stores, const ReplicaSetOptions& options,
           FailureLog& failures)
      : ReplicaSet(world, stores, options, failures) {}

  Task<void> start(const Context& context) override;
  std::vector<Peer*> peers() override;
  void on_change(Peer& store) override;
  bool has_primary() const override { return true; }
  Task<std::shared_ptr<Leader>> leader(const Context& context) override;
  Task<void> await_readable(const Context& context) override;
  void add_roles(GroupStatus& status) const override;
  Task<MoveReport> move_primary(const Context& context, const MoveOptions& options) override;
  Task<void> pause_failover(const Context& context, bool is_paused) override;
  Task<void> pause_target(const Context& context, const std::string& name, bool is_paused) override;

 private:
  enum class Reason : std::uint8_t { start, renewal, switchover, failover };
  using Planner = std::function<Result<Succession>(std::span<const Candidate>)>;

  [[nodiscard]] Task<void> lead_alone(const Context& context);
  [[nodiscard]] asio::awaitable<void> supervise(Context context);
  [[nodiscard]] Task<void> act(const Context& context);
  [[nodiscard]] bool expects_failover() const;

  [[nodiscard]] Task<MoveReport> switch_over(const Context& context, const MoveOptions& options,
                                             Reason reason);
  [[nodiscard]] Task<MoveReport> fail_over(const Context& context, const MoveOptions& options);
  [[nodiscard]] Task<std::vector<Candidate>> gather(const Context& context, const Leader* leader);
  [[nodiscard]] Task<Succession> succeed(const Context& context, Reason reason, Planner planner);
  [[nodiscard]] Task<Epoch> promise_epoch(const Context& context, const Succession& plan);

  std::optional<LastEpoch> last_epoch_;
  std::uint32_t moves_ = 0;  ///< the number of switchovers and failovers in the group's life
  std::string wanted_;       ///< the store that takes over once it has caught up, or ""
  bool was_primary_available_ = true;
  bool is_failover_paused_ = false;
  std::vector<WallTime> failovers_;
};

}  // namespace godwit::log
