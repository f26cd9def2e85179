#pragma once

#include "primary/replica_set.h"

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

  // These calls are those of node::Targets, and have the same errors.

  [[nodiscard]] Task<void> add(const Context& context, const Setup& store);
  /// Cancels the retirement of `name`. Returns false if the store is not retiring.
  bool keep(const std::string& name);
  [[nodiscard]] Result<void> retire(const std::string& name);
  [[nodiscard]] Task<void> remove(const Context& context, const std::string& name);

 private:
  enum class Reason : std::uint8_t { start, renewal, switchover, failover };
  using Planner = std::function<Result<Succession>(std::span<const Candidate>)>;

  [[nodiscard]] Task<void> lead_alone(const Context& context);
  [[nodiscard]] asio::awaitable<void> supervise(Context context);
  [[nodiscard]] std::shared_ptr<Leader> last_leader() const;
  [[nodiscard]] Task<void> act(const Context& context);
  [[nodiscard]] bool expects_failover() const;

  Task<void> set_seat(const Context& context, const std::string& store, bool has_seat) override;
  void drop_unseated();
  [[nodiscard]] Task<void> reclaim(const Context& context);
  [[nodiscard]] asio::awaitable<void> reopen(const Context& context, std::vector<Member*> stores);

  [[nodiscard]] Task<void> load_latest_state(const Context& context);
  [[nodiscard]] Task<void> load_state(const Context& context, Member& from);
  void resume_primary();
  [[nodiscard]] Task<void> save_state(const Context& context);
  [[nodiscard]] asio::awaitable<void> keep_state(Context context);
  [[nodiscard]] GroupState state_after(const MoveOptions& move, const Succession& plan,
                                       const GroupStatus& before);

  [[nodiscard]] Task<MoveReport> switch_over(const Context& context, const MoveOptions& options,
                                             Reason reason);
  [[nodiscard]] Task<MoveReport> fail_over(const Context& context, const MoveOptions& options);
  [[nodiscard]] Task<std::vector<Candidate>> gather(const Context& context, Leader* leader);
  [[nodiscard]] Task<Succession> succeed(const Context& context, Reason reason, Planner planner,
                                         const MoveOptions& move);
  [[nodiscard]] Task<Epoch> promise_epoch(const Context& context, const Succession& plan,
                                          std::uint32_t moves);

  std::shared_ptr<Leader> failed_leader_;  ///< has ended, and knows which targets may take over
  std::optional<LastEpoch> last_epoch_;
  std::uint32_t moves_ = 0;  ///< the number of switchovers and failovers in the group's life
  std::string wanted_;       ///< the store that takes over once it has caught up, or ""
  bool was_primary_available_ = true;
  /// The pauses, the incidents and the counts of moves. A row of the log keeps them.
  GroupState state_;
  std::string saved_state_;
  MonoTime next_reclaim_{};
};

}  // namespace godwit::log
