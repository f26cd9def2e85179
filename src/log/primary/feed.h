#pragma once

#include "log/primary/restoring.h"

// Keeps one target's log equal to the primary's, during one epoch.
//
// Entries travel ahead of bodies. The feed repeatedly takes the target's received state as a goal,
// pins that state's bodies at the primary, and copies those bodies, so that the target's complete
// position advances under any load. A target that cannot continue from the feed's memory *jumps*.
namespace godwit::log {

/// Thread safety: engine executor only.
class Feed {
 public:
  /// All parts outlive the feed.
  struct Parts {
    Member& primary;
    Member& target;
    FailureLog& failures;
    std::function<void()> on_change;      ///< of `is_in_sync`
    std::function<void()> on_superseded;  ///< The target has promised a later epoch.
  };
  struct Counts {
    std::uint64_t attempts = 0;  ///< to copy a body
    Bytes bytes = 0;
  };

  /// The facts of the feed's epoch.
  struct Term {
    Position first;
    std::uint64_t last_unproven = 0;  ///< from the first entry
    bool replays = false;             ///< see Divergence
  };

  Feed(World& world, Parts parts, const Term& term);

  /// Follows until `context` is cancelled.
  [[nodiscard]] asio::awaitable<void> run(Context context);

  /// Lets a target whose log ends at `position` continue without a jump. Call before any `ship`.
  void begin_at(const Position& position) { expected_ = position; }
  /// Queues an entry of the primary, and takes the target's copies out of the primary's `bodies`.
  void ship(const format::Entry& entry, std::span<StagedBody> bodies);
  /// Takes notice of the commit index and of the target's state. `is_awaited` says whether anybody
  /// waits for this target, which otherwise writes fewer segments.
  void update(std::uint64_t commit, bool is_awaited);

  /// Writes a body at the target before the entry exists. Errors: those of Replica::stage.
  [[nodiscard]] Task<StagedBody> stage(const Context& context, const Destination& to,
                                       transfer::PrefetchedBody& bytes);
  /// Ends `is_in_sync` for a moment, because the target has refused a body.
  void distrust();
  [[nodiscard]] bool is_distrusted() const { return world_.mono_now() < distrusted_until_; }

  [[nodiscard]] Member& target() const { return parts_.target; }
  /// Returns the index up to which the target is complete, or 0 before the epoch's first entry.
  [[nodiscard]] std::uint64_t complete_index() const { return complete_index_; }
  /// Returns the number of entries that the target lacks. Before a jump, this is a lower bound.
  [[nodiscard]] std::uint64_t backlog() const;
  /// Returns the age of the oldest entry that the target lacks, to a tenth of a second.
  [[nodiscard]] Duration lag() const;
  /// Returns true if the target follows, has caught up, and has not stalled since.
  [[nodiscard]] bool is_in_sync() const;
  /// Returns true if the target has had work, and has made no progress, for `time`.
  [[nodiscard]] bool is_stuck_for(Duration time) const;
  /// Returns true if the target may be about to hand over diverged writes.
  [[nodiscard]] bool is_joining() const {
    return phase_ == Phase::joining ||
           (phase_ == Phase::away && !has_joined_ && target().is_available());
  }
  /// Returns true if the target may be in sync soon.
  [[nodiscard]] bool is_promising() const;
  /// Returns the bodies that a filling target still misses.
  [[nodiscard]] catalog::Usage missing() const { return missing_; }
  [[nodiscard]] Counts counts() const { return counts_; }

 private:
  enum class Phase : std::uint8_t { away, joining, catching_up, in_sync };
  /// When the entry `index` was shipped.
  struct Sample {
    std::uint64_t index = 0;
    MonoTime time;
  };

  [[nodiscard]] Journal& journal() const { return parts_.target.replica()->journal(); }
  [[nodiscard]] Replica& primary() const { return *parts_.primary.replica(); }

  [[nodiscard]] Task<void> follow(const Context& context);
  [[nodiscard]] Task<void> jump(const Context& context);
  [[nodiscard]] Task<void> hand_over(const Context& context, std::span<const format::Row> replaced);
  [[nodiscard]] Task<void> send_entries(const Context& context);
  [[nodiscard]] asio::awaitable<void> copy_bodies(Context context);
  [[nodiscard]] Task<void> copy_body(const Context& context, const format::Row& row);
  [[nodiscard]] bool gives_up(const format::Row& row, const Error& error);
  [[nodiscard]] asio::awaitable<void> watch_filling(Context context);
  [[nodiscard]] bool is_committed(const format::Row& row) const;
  void drop_unsent();

  World& world_;
  const Parts parts_;
  const Term term_;
  const Epoch epoch_;
  Phase phase_ = Phase::away;
  CancelSource session_;

  std::optional<Position> expected_;  ///< precedes `unsent_`; absent: the target has to jump
  std::deque<Delivery> unsent_;
  Bytes unsent_bytes_ = 0;
  std::map<std::string, int> failed_copies_;  ///< by ID
  bool has_joined_ = false;                   ///< or has failed to join
  bool has_new_entries_ = false;

  std::uint64_t last_index_;
  std::uint64_t commit_ = 0;
  std::uint64_t complete_index_ = 0;
  std::deque<Sample> samples_;  ///< of the entries that the target lacks
  MonoTime last_progress_;
  MonoTime distrusted_until_{};
  catalog::Usage missing_;
  Counts counts_;
  ConditionVariable changed_;
  ConditionVariable received_;
};

}  // namespace godwit::log
