#pragma once

#include "primary/roster.h"

// The primary of one epoch: stages bodies in several stores concurrently, ships the entries to the
// targets, and advances the commit position.
namespace godwit::log {

/// How long a start or a stop waits for Leader::wait_for_replay.
inline constexpr Duration kReplayPatience = std::chrono::seconds(10);

/// The part of a group's status that only the primary knows.
struct Replication {
  struct Target {
    std::string name;
    Standing standing = Standing::behind;
    Duration lag{};
    std::uint64_t tasks = 0;
    std::optional<std::uint64_t> writes_at_risk = {};
    bool has_all = false;  ///< has installed all entries, including godwit's own
  };
  std::vector<Target> targets = {};
  std::optional<Error> refusal = {};  ///< of a write, for lack of targets
  std::uint64_t degraded_writes = 0;
  std::optional<std::size_t> copies_written = {};  ///< see GroupStatus
  std::string missing_target = {};                 ///< causes `refusal`
  Duration refused_for{};
  Duration write_pause{};  ///< the remaining time of Leader::check_loss
};

/// Is the decision of an entry that ends Leader::check_loss.
[[nodiscard]] Result<void> end_write_pause(Draft& draft);

/// Thread safety: engine executor only; calls may run concurrently.
class Leader {
 public:
  /// All parts outlive the leader.
  struct Parts {
    Member& primary;
    std::vector<Peer*> targets;  ///< by priority
    FailureLog& failures;
    std::function<void()> on_superseded;  ///< A target has promised a later epoch.
    SeatRecorder set_seat;
    Naming naming = {};
  };
  /// The first entry of an epoch, if nothing is undone, and the preceding position.
  struct Start {
    Position previous;
    format::Entry entry;
  };

  /// REQUIRES, if there are targets: the primary's journal ends with the applied first entry of an
  /// epoch, which has written `record`.
  Leader(World& world, Parts parts, const Policy& policy, format::EpochRecord record);

  /// Errors, after which the leader need not be stopped: those of Replica::lead.
  [[nodiscard]] Task<void> start(const Context& context, const std::optional<Start>& start);
  /// Ends the epoch. Later calls fail, but the stores of earlier calls may still be writing.
  [[nodiscard]] asio::awaitable<void> stop();
  /// Takes notice of any change of a member.
  void update();
  /// Feeds `targets` from now on. Any other target stays only while commits or names depend on it,
  /// as at a primary that has been replaced. REQUIRES: the epoch has begun with targets.
  void set_targets(std::span<Peer* const> targets);

  // `mode` can differ from the group's. A write in a weaker mode still commits in the log's order,
  // and so waits for the earlier writes.

  /// Stages a new body of `key` at the primary, and at the targets that the commit will wait for.
  /// The primary's copy of a stream outlasts the epoch, unless that store has failed.
  /// Errors, all not applied: those of Replica::stage; unavailable if too few targets are in sync.
  [[nodiscard]] Task<StagedBody> stage(const Context& context, const std::string& key,
                                       const Metadata& metadata, transfer::PrefetchedBody& bytes,
                                       Mode mode, bool is_current = true);
  /// Calls Replica::write, and returns the index of the entry. Takes `bodies`, unless the write is
  /// refused before its decision. Errors: also those of `stage`; timed_out if the targets take
  /// longer than their `sync_timeout`.
  [[nodiscard]] Task<std::uint64_t> write(const Context& context, Decision decision,
                                          std::vector<StagedBody>& bodies, Mode mode);
  /// Waits for the writes in flight. Later writes wait for `release_writes`, or fail without an
  /// effect when the epoch ends.
  [[nodiscard]] Task<void> hold_writes(const Context& context);
  void release_writes();
  /// Waits until the stores that `mode` counts have installed the entry `index` for `key`.
  /// Errors: also cancelled if the epoch ends.
  [[nodiscard]] Task<void> wait_until_installed(const Context& context, const std::string& key,
                                                std::uint64_t index, Mode mode);
  /// Waits for a moment, if a commit can soon confirm the entries that this epoch has inherited.
  [[nodiscard]] Task<void> wait_for_first_commit(const Context& context);
  /// Waits until `target` is filled, and lacks at most `max_backlog` entries or has the entry
  /// `index`. Errors: also unavailable if the target is unavailable, has stalled or has left.
  [[nodiscard]] Task<void> wait_for(const Context& context, const Peer& target,
                                    std::uint64_t max_backlog = 0,
                                    std::uint64_t index = Journal::kEverything);

  /// Waits until the writes at the reachable targets have been replayed, if that is automatic.
  [[nodiscard]] Task<void> wait_for_replay(const Context& context);

  /// Returns true if all targets have `change`, and have handed over their diverged writes.
  [[nodiscard]] bool is_known_everywhere(const Position& change) const;
  [[nodiscard]] Member& primary() const { return parts_.primary; }
  [[nodiscard]] const std::list<Feed>& feeds() const { return feeds_; }
  [[nodiscard]] Roster& roster() { return roster_; }
  /// Returns true if the epoch has begun without targets, and so cannot get any.
  [[nodiscard]] bool is_alone() const { return first_ == Position(); }
  [[nodiscard]] bool has_committed() const { return is_alone() || progress_.commit > 0; }
  /// Returns the last entry that reads at the primary show. REQUIRES: `has_committed`.
  [[nodiscard]] Position last_visible() const {
    return {first_.epoch, std::min(progress_.commit, replica().journal().applied().end().index)};
  }
  [[nodiscard]] const format::EpochRecord& record() const { return record_; }
  /// Returns the facts for a failover away from this primary.
  [[nodiscard]] LostPrimary as_lost() const;
  /// Returns the error with which a write would now be refused for lack of targets.
  [[nodiscard]] Result<void> check_targets(Mode mode) const { return voters_.check(mode); }
  /// Returns the error of the buckets that still refuse writes after a loss. A program that
  /// outlives the failover would otherwise refer to objects that are gone.
  [[nodiscard]] Result<void> check_loss() const;
  [[nodiscard]] Replication describe() const;

 private:
  enum class Replay : std::uint8_t { due, running, done };

  [[nodiscard]] Replica& replica() const { return *parts_.primary.replica(); }
  Feed& add_feed(Peer& target, const Position& previous);
  void ship(const format::Entry& entry, std::span<StagedBody> bodies);
  void advance_commit();
  [[nodiscard]] std::uint64_t release_settings();

  [[nodiscard]] Task<std::uint64_t> commit_write(const Context& context, Decision decision,
                                                 std::vector<StagedBody>& bodies, Mode mode);
  [[nodiscard]] std::shared_ptr<void> count_write();
  [[nodiscard]] Task<void> pace(const Context& context, std::span<const StagedBody> bodies);
  [[nodiscard]] Task<void> wait_for_targets(const Context& context, Mode mode);
  [[nodiscard]] Task<void> wait_for_copies(const Context& context, const Need& need,
                                           std::uint64_t index, const std::string& bucket);
  [[nodiscard]] Task<void> protect(const Context& context, std::uint64_t index,
                                   const std::string& bucket);
  [[nodiscard]] Task<void> wait_until(const Context& context, std::function<bool()> is_met);
  [[nodiscard]] Task<StagedBody> stage_at_once(const Context& context, const Destination& to,
                                               transfer::PrefetchedBody& bytes, Mode mode);

  [[nodiscard]] asio::awaitable<void> supervise(Context context);
  [[nodiscard]] asio::awaitable<void> replay(Context context);

  World& world_;
  const Parts parts_;
  const Policy policy_;
  format::EpochRecord record_;  ///< in the last appended entry
  Position first_;              ///< of the epoch
  MonoTime started_{};
  Position appended_;  ///< the primary's complete position
  MonoTime appended_at_{};
  const MonoTime refuses_until_;
  mutable std::list<Feed> feeds_;
  std::list<Feed> former_feeds_;  ///< may still be in use by a write
  Voters voters_{policy_, feeds_};
  LeaderProgress progress_;
  std::map<std::uint64_t, std::size_t> weak_;  ///< format::Entry::needed_targets, by index
  /// The changed records that an `async` failover could still undo, with the times of their
  /// entries.
  std::map<std::uint64_t, MonoTime> settings_;
  /// By bucket: the last protection for which `protect` has not succeeded.
  std::map<std::string, std::uint64_t> unprotected_;
  std::vector<std::uint64_t> abandoned_;  ///< see Append
  bool is_held_ = false;
  std::size_t writing_ = 0;  ///< see `count_write`
  std::size_t waiters_ = 0;  ///< for targets that no commit waits for
  std::size_t paced_ = 0;    ///< the writers in `pace`
  std::uint64_t degraded_writes_ = 0;
  mutable std::optional<MonoTime> refused_since_;  ///< when `describe` first saw the refusal
  Replay replay_ = Replay::done;
  bool is_updating_ = false;
  CancelSource stop_;
  CancelSource uploads_;  ///< cancelled if the epoch ends because the primary's store has failed
  const Context background_ = Context(world_).with_cancel(stop_.token());
  ConditionVariable changed_;
  Roster roster_;
  TaskGroup loops_;
};

}  // namespace godwit::log
