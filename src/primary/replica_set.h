#pragma once

#include "coordination/coordinator.h"
#include "coordination/incident_watch.h"
#include "primary/leader.h"

// The stores of a group, and the leader of the present epoch if this process has the primary.
//
// The two subclasses decide when an epoch begins, and where: LocalSet in a process that serves all
// stores, and NodeSet (nodes/) among several nodes. Both have the reachable stores promise the
// new epoch, and then choose the most complete log. That store applies the entries whose bodies
// exist, and undoes the rest in the epoch's first entry.
namespace godwit::log {

/// The epochs of the primary that GroupStatus::epoch counts have numbers from that count times this
/// factor on. Logs thereby keep their order even if no coordinator has seen all epochs.
inline constexpr std::uint64_t kEpochsPerPrimary = 1'000'000;

struct ReplicaSetOptions {
  Policy policy;
  FailoverConfig failover = {};
  Duration max_staleness{};  ///< see GroupSettings
  /// Is asked before this process moves the primary, and prevents the move by failing.
  std::function<Task<void>(const Context&, const std::string& from, const std::string& to,
                           const MoveOptions&)>
      may_move = {};
};

/// Fails if the earlier failovers, as in `count`, forbid an automatic one at `now`.
[[nodiscard]] Result<void> check_failover_limits(const FailoverConfig& limits,
                                                 const FailoverCount& count, WallTime now);
/// Fails if another process has opened one of `stores` for writing.
[[nodiscard]] Result<void> check_not_displaced(const std::list<Member>& stores);
/// Returns true if `options` ask the present primary to stay, although a failback is pending.
[[nodiscard]] bool cancels_failback(const FailoverConfig& failover, const GroupState& state,
                                    const std::string& primary, const MoveOptions& options);

void log_seat(const FailureLog& log, const Peer& store, bool has_seat);

/// Thread safety: engine executor only; calls may run concurrently.
class ReplicaSet : public Member::Group {
 public:
  /// A store of this process and its catalog, which must outlive the set.
  struct Setup {
    Store& store;
    kv::Database& database;
    MemberOptions options;
  };
  struct Observers {
    std::function<void(const format::Entry&)> on_entry;  ///< The primary has applied the entry.
    std::function<void()> on_epoch;                      ///< Any row may have changed.
    std::function<void(const MoveReport&)> on_move;
    std::function<void(const Error&)> on_failed_failover;
    std::function<GroupStatus()> status;
    /// Returns IncidentWatch::Facts::set_aside, but by the epochs of the log.
    std::function<std::map<std::uint64_t, std::uint64_t>()> count_set_aside;
  };

  /// Opens the stores. Waits for them only as long as that helps, so the set may start without a
  /// leader. Errors, after which `close` must follow: those of Replica::open, if no store opens;
  /// the catalogs'.
  [[nodiscard]] virtual Task<void> start(const Context& context) = 0;
  /// Gives the working stores until the end of `context` to finish their installs, and closes the
  /// logs. Must end before the set is destroyed. REQUIRES: no other call is running.
  [[nodiscard]] asio::awaitable<void> close(const Context& context);
  void observe(Observers observers) { observers_ = std::move(observers); }

  /// Returns true if the primary is a store of this process.
  [[nodiscard]] virtual bool has_primary() const = 0;
  /// Returns the leader for a write. Waits during a move, and for a failover that may come soon.
  /// Errors, all not applied: unavailable; those of `context`.
  [[nodiscard]] virtual Task<std::shared_ptr<Leader>> leader(const Context& context) = 0;
  /// Waits until a read of `local` shows all acknowledged writes, and no write that a failover
  /// could undo if that is possible. Errors: as for `leader`.
  [[nodiscard]] virtual Task<void> await_readable(const Context& context) = 0;
  /// Checks that no other process has replaced `leader`. Errors: as for `leader`.
  [[nodiscard]] virtual Task<void> confirm(const Context& /*context*/, const Leader& /*leader*/) {
    co_return Result<void>();
  }
  /// Returns null between two epochs, and if another node has the primary.
  [[nodiscard]] const Leader* current_leader() const { return leader_.get(); }
  /// Returns why there is no leader, or why no failover happens.
  [[nodiscard]] const std::optional<Error>& obstacle() const { return obstacle_; }

  /// Returns the store whose catalog this process reads: the primary, or else the open store with
  /// the most complete log.
  [[nodiscard]] Member& local() const { return *local_; }
  [[nodiscard]] Replica& replica() const { return *local_->replica(); }
  /// Puts `local` first.
  [[nodiscard]] std::vector<Member*> members() override;
  /// Errors of both calls: not_found, also for a store of another node.
  [[nodiscard]] Result<Member*> find(const std::string& name);
  [[nodiscard]] Result<Member*> find_target(const std::string& name);
  [[nodiscard]] const Policy& policy() const { return options_.policy; }

  /// Returns what the primary knows about the targets, if this process can learn it.
  [[nodiscard]] virtual std::optional<Replication> replication() const;
  /// Sets the fields of `status` about the primary's moves, and about other nodes.
  virtual void add_roles(GroupStatus& status) const = 0;

  /// See ReplicatedStore::move_primary.
  [[nodiscard]] virtual Task<MoveReport> move_primary(const Context& context,
                                                      const MoveOptions& options) = 0;
  /// Errors of both calls: not_found; the coordinator's.
  [[nodiscard]] virtual Task<void> pause_failover(const Context& context, bool is_paused) = 0;
  [[nodiscard]] virtual Task<void> pause_target(const Context& context, const std::string& name,
                                                bool is_paused) = 0;
  /// These two calls are those of node::Targets, for a store of this process.
  [[nodiscard]] Task<std::uint64_t> check_replaceable(const Context& context,
                                                      const std::string& name);
  [[nodiscard]] Task<std::uint64_t> replace(const Context& context, const std::string& name);
  /// Changes the store to which an automatic failback returns.
  void set_configured_primary(std::string store) { home_ = std::move(store); }

  /// Returns true if `member` has the rows of the present epoch.
  [[nodiscard]] bool is_current(const Member& member) const;
  /// Waits until `store` has installed all entries so far. Errors: unavailable without a leader;
  /// those of Leader::wait_for; timed_out if the installs stall.
  [[nodiscard]] Task<void> catch_up(const Context& context, Peer& store);
  /// Waits until each working store has installed all entries so far, or until `context` ends.
  [[nodiscard]] asio::awaitable<void> drain(const Context& context);

 protected:
  /// `failures` must outlive this object.
  ReplicaSet(World& world, std::span<const Setup> stores, const ReplicaSetOptions& options,
             FailureLog& failures);

  /// Starts the members, and waits until one is open. Errors: as for `start`.
  [[nodiscard]] Task<void> open_members(const Context& context);
  /// Records the outcome of an attempt to give the group a leader.
  void set_obstacle(const Result<void>& acted);
  /// Calls ReplicaSetOptions::may_move.
  [[nodiscard]] Task<void> ask_to_move(const Context& context, const std::string& to,
                                       const MoveOptions& options);
  /// Returns the target to which a primary in `state` should switch over now, or "". `wanted` takes
  /// precedence over a failback. Call this at least once a second. REQUIRES: a leader exists.
  [[nodiscard]] std::string due_switchover(const GroupState& state, const std::string& wanted);
  /// Calls IncidentWatch::observe, and adds the status and the set-aside writes.
  [[nodiscard]] std::vector<Incident> observe_incidents(const IncidentLog& log,
                                                        IncidentWatch::Facts facts);
  /// Sets the fields of `status` about failovers, failbacks and incidents.
  void describe_state(const GroupState& state, GroupStatus& status) const;
  /// See Leader::Parts.
  [[nodiscard]] virtual Task<void> set_seat(const Context& context, const std::string& store,
                                            bool has_seat) = 0;
  /// Passes a change of `peers` to the leader, if any.
  void update_targets();

  /// Returns the target of a switchover, once that has nearly caught up, or else why it has not.
  [[nodiscard]] Task<Peer*> prepare_switchover(const Context& context, const MoveOptions& options);
  /// Holds the clients' writes until `target` has all entries. After a success, the epoch must end.
  [[nodiscard]] Task<void> drain_into(const Context& context, const Peer& target);

  /// Appends the first entry of `epoch` at the successor of `plan`, and starts its leader. `moves`
  /// counts the switchovers and failovers. The entry also writes `records`.
  /// REQUIRES: the successor has promised `epoch`.
  [[nodiscard]] Task<void> begin_epoch(const Context& context, const Epoch& epoch,
                                       const Succession& plan, std::uint32_t moves, Naming naming,
                                       std::vector<format::Row> records = {});
  [[nodiscard]] Task<void> lead(const Context& context, Member& primary, format::EpochRecord record,
                                const std::optional<Leader::Start>& start, Naming naming = {});
  [[nodiscard]] asio::awaitable<void> end_epoch();

  World& world_;
  const ReplicaSetOptions options_;
  FailureLog& failures_;
  Observers observers_;
  std::list<Member> members_;
  std::list<Member> former_members_;  ///< have left, and may still be in use by a call
  Member* local_ = nullptr;
  std::string home_;  ///< the configured primary
  MonoTime switchover_due_ = kNoDeadline;
  IncidentWatch incidents_;
  std::shared_ptr<Leader> leader_;
  bool is_superseded_ = false;  ///< A target has promised a later epoch than the leader's.
  bool is_moving_ = false;      ///< Writes wait.
  std::optional<Error> obstacle_;
  KeyLocks turn_;  ///< held for each succession
  ConditionVariable changed_;
  CancelSource stop_;
  const Context background_ = Context(world_).with_cancel(stop_.token());
  TaskGroup loops_;
};

/// Returns the time before which `store` has all acknowledged writes, or nullopt if unknown. A
/// frozen primary can apply further writes after a move, and still lack those of the next primary.
[[nodiscard]] std::optional<WallTime> recovery_point_of(const Peer& store,
                                                        const IncidentLog& moves);

/// Precedes a failover. If an operator replaces a primary that works, as after an automatic
/// failover, gives the targets a second to catch up. Writes wait while the result exists.
/// `leader` may be null.
[[nodiscard]] asio::awaitable<std::shared_ptr<void>> drain_briefly(const Context& context,
                                                                   std::shared_ptr<Leader> leader,
                                                                   const MoveOptions& options);

/// Fails with unavailable if a read of the keys with `prefix` could show a write that another node
/// may still undo. Such a write was in flight when this primary's previous epoch ended.
[[nodiscard]] Result<void> check_confirmed(ReplicaSet& stores, std::string_view prefix);

}  // namespace godwit::log
