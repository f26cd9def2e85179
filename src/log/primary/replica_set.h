#pragma once

#include "log/primary/leader.h"

// The stores of a group that one process serves, and the succession of their primaries.
//
// One procedure begins every epoch, whether at a start, a switchover or a failover. The process
// stops the old leader, plans the succession, and has the reachable stores promise the new epoch.
// The successor then applies the entries whose bodies exist, and undoes the rest in a first entry.
namespace godwit::log {

struct ReplicaSetOptions {
  Policy policy;
  FailoverConfig failover = {};
};

/// Thread safety: engine executor only; calls may run concurrently.
class ReplicaSet final : private Member::Group {
 public:
  /// A store and its catalog, which must outlive the set.
  struct Setup {
    Store& store;
    kv::Database& database;
    MemberOptions options;
  };
  struct Observers {
    std::function<void(const format::Entry&)> on_entry;  ///< The primary has applied the entry.
    std::function<void()> on_epoch;                      ///< Any row may have changed.
    std::function<void(const MoveReport&)> on_move;
  };

  /// `stores` has the configured primary, and then the targets by priority. Waits for the stores
  /// only as long as that helps, so the set may open without a leader. `failures` must outlive the
  /// result. Errors: those of Replica::open, if no store opens; the catalogs'.
  [[nodiscard]] static Task<std::unique_ptr<ReplicaSet>> open(const Context& context,
                                                              std::span<const Setup> stores,
                                                              const ReplicaSetOptions& options,
                                                              FailureLog& failures);
  void observe(Observers observers) { observers_ = std::move(observers); }

  /// Returns the leader for a write. Waits during a move, and for a failover that may come soon.
  /// Errors, all not applied: unavailable; those of `context`.
  [[nodiscard]] Task<std::shared_ptr<Leader>> leader(const Context& context);
  /// Waits until a read of `primary` shows no write that a failover could undo, if that is
  /// possible.
  [[nodiscard]] Task<void> await_readable(const Context& context);
  /// Waits until `member` is filled, and has applied the first entry of the present epoch.
  /// Errors: unavailable without a leader; those of Leader::wait_for.
  [[nodiscard]] Task<void> wait_until_current(const Context& context, const Member& member);
  /// Returns null between two epochs.
  [[nodiscard]] const Leader* current_leader() const { return leader_.get(); }
  /// Returns why there is no leader, or why no failover happens.
  [[nodiscard]] const std::optional<Error>& obstacle() const { return obstacle_; }

  /// Returns the primary, or between two epochs the open store with the most complete log.
  [[nodiscard]] Member& primary() { return *primary_; }
  [[nodiscard]] Replica& replica() { return *primary_->replica(); }
  [[nodiscard]] std::vector<Member*> members() override;
  /// Errors of both calls: not_found.
  [[nodiscard]] Result<Member*> find(const std::string& name);
  [[nodiscard]] Result<Member*> find_target(const std::string& name);
  /// Returns the number of switchovers and failovers in the group's life.
  [[nodiscard]] std::uint32_t moves() const { return moves_; }
  [[nodiscard]] const Policy& policy() const { return options_.policy; }

  /// See ReplicatedStore::move_primary.
  [[nodiscard]] Task<MoveReport> move_primary(const Context& context, const MoveOptions& options);
  void pause_failover(bool is_paused) { is_failover_paused_ = is_paused; }
  [[nodiscard]] bool is_failover_paused() const { return is_failover_paused_; }
  [[nodiscard]] std::optional<WallTime> last_failover() const;

  /// Waits until `member` has installed all entries so far. Errors: those of `wait_until_current`;
  /// timed_out if the installs stall.
  [[nodiscard]] Task<void> catch_up(const Context& context, Member& member);
  /// Waits until each working store has installed all entries so far, or until `context` ends.
  [[nodiscard]] asio::awaitable<void> drain(const Context& context);
  /// Gives the working stores until the end of `context` to finish their installs, and closes the
  /// logs. Must end before the set is destroyed. REQUIRES: no other call is running.
  [[nodiscard]] asio::awaitable<void> close(const Context& context);

 private:
  enum class Reason : std::uint8_t { start, renewal, switchover, failover };
  using Planner = std::function<Result<Succession>(std::span<const Candidate>)>;

  ReplicaSet(World& world, const ReplicaSetOptions& options, FailureLog& failures);

  void on_change(Member& member) override;
  [[nodiscard]] Task<void> start(const Context& context);
  [[nodiscard]] Task<void> lead_alone(const Context& context);
  [[nodiscard]] asio::awaitable<void> supervise(Context context);
  [[nodiscard]] Task<void> act(const Context& context);
  [[nodiscard]] bool expects_failover() const;
  [[nodiscard]] Result<void> check_failover_limits() const;

  [[nodiscard]] Task<MoveReport> switch_over(const Context& context, Member& target,
                                             const MoveOptions& options, bool is_announced);
  [[nodiscard]] Task<MoveReport> fail_over(const Context& context, const MoveOptions& options);
  [[nodiscard]] Task<std::vector<Candidate>> gather(const Context& context, const Leader* leader);
  [[nodiscard]] Task<Succession> succeed(const Context& context, Reason reason, Planner planner);
  [[nodiscard]] Task<void> begin_epoch(const Context& context, const Succession& plan,
                                       Reason reason);
  [[nodiscard]] Task<Epoch> promise_epoch(const Context& context, const Succession& plan);
  [[nodiscard]] Task<void> lead(const Context& context, Member& primary, format::EpochRecord record,
                                const std::optional<Leader::Start>& start);
  [[nodiscard]] asio::awaitable<void> end_epoch();

  World& world_;
  const ReplicaSetOptions options_;
  FailureLog& failures_;
  Observers observers_;
  std::list<Member> members_;
  Member* primary_ = nullptr;
  std::shared_ptr<Leader> leader_;
  std::optional<LastEpoch> last_epoch_;
  std::uint32_t moves_ = 0;

  std::string wanted_;  ///< the store that takes over once it has caught up, or ""
  bool is_superseded_ = false;
  bool was_primary_available_ = true;
  bool is_moving_ = false;  ///< Writes wait.
  bool is_failover_paused_ = false;
  std::vector<WallTime> failovers_;
  std::optional<Error> obstacle_;
  KeyLocks turn_;  ///< held for each succession
  ConditionVariable changed_;
  CancelSource stop_;
  TaskGroup loops_;
};

}  // namespace godwit::log
