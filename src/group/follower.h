#pragma once

#include <string>
#include <utility>

#include "group/cut_follower.h"
#include "group/interface/events.h"
#include "group/member.h"
#include "world/condition.h"
#include "world/failure_log.h"
#include "world/window.h"

namespace godwit::group {

/// Accepts or rolls back `offer`, a change of another epoch at `peer`, and applies the result at
/// `primary`. Implemented in primary/commit/rollback.h.
using Arbiter = std::function<Task<replica::Applied>(
    const Context&, Member& primary, replica::Peer& peer, const catalog::FeedEntry& offer)>;

/// Replicates from one peer to one local replica (the member): reads the peer's change feed from
/// the saved position, applies each change to the member's store, and saves its progress.
///
/// The follower keeps reading the feed while earlier keys are in flight or await a retry (see
/// ReplicationQueue). It never reports a position past the oldest unapplied change, and merges the
/// peer's version vector only after applying the changes. After a restart it resumes from the saved
/// position. A target that may lack acknowledged writes advances only from cut to cut
/// (CutFollower). Thread safety: engine executor only.
class Follower {
 public:
  Follower(World& world, Member& member, replica::Peer& peer, Events& events, FailureLog& failures,
           BusyTime& copy_time, const Arbiter& arbiter);

  /// Replicates until `context` is cancelled. After cancelling, call the peer's `wake`.
  [[nodiscard]] asio::awaitable<void> run(Context context);
  /// Applies the peer's change `entry` to the local store now, without waiting for the change feed.
  /// A store that follows cuts waits for the change's cut, unless the change adds a key.
  /// Errors: as for Applier::apply; limit_exceeded if 1000 such calls are in flight, in which case
  /// the feed delivers the write later.
  [[nodiscard]] Task<void> replicate_now(
      const Context& context, const catalog::FeedEntry& entry,
      replica::KeyHistory history = replica::KeyHistory::to_fetch);
  /// Applies a write that the peer has pushed, and returns what the local replica then durably
  /// holds. Errors: as for `replicate_now` and Applier::holding_of.
  [[nodiscard]] Task<replica::Holding> accept(const Context& context, const replica::Push& push);
  /// Like `replicate_now`, but first asks the peer for its current version of `key`.
  [[nodiscard]] Task<void> replicate_key(const Context& context, const std::string& key);
  /// Calls `replicate_now` for the rows that Applier::missing_history finds within `query`.
  [[nodiscard]] Task<void> replicate_history(const Context& context, const Context& query,
                                             const std::string& key,
                                             std::optional<catalog::FeedPage> page = {});
  [[nodiscard]] const Member& member() const { return member_; }
  [[nodiscard]] replica::Peer& peer() const { return peer_; }
  /// Returns true if the local replica has every write that the peer has.
  [[nodiscard]] bool has_all() const;
  /// Returns true if the local replica has every write that the peer had when the peer's change
  /// feed ended at `end`. Reading past `end` is not enough: a rewritten key moves to a later
  /// position. REQUIRES: `end` was read after this process started.
  [[nodiscard]] bool has_all_up_to(catalog::FeedPosition end) const;
  /// Returns the age of the peer's oldest unapplied change, or 0 if there is none.
  [[nodiscard]] Duration lag(WallTime now) const;
  /// Returns an upper bound on the number of the peer's writes that the local replica is missing.
  [[nodiscard]] std::uint64_t backlog() const;
  /// Returns the changes that were read from the peer's change feed but are not yet applied.
  [[nodiscard]] const ReplicationQueue& queue() const { return queue_; }
  /// Returns true if the peer's change feed has been read (not always applied) up to `position`.
  [[nodiscard]] bool has_read(catalog::FeedPosition position) const;
  /// Like `has_all_up_to`, but ignores keys that failed all their attempts (dead letters).
  [[nodiscard]] bool has_tried_up_to(catalog::FeedPosition end) const;
  /// Retries a key that failed all its attempts (a dead letter) now. Returns the new result.
  [[nodiscard]] Task<void> retry(const Context& context, const std::string& key);
  /// Stops (retires) the follower when either of its two replicas leaves the group, or restarts it
  /// when both are back. Replication then resumes from the change feed position in the catalog.
  void set_retired(bool is_retired);
  /// Makes the follower and the waiters of `progressed` check their state again.
  void wake();
  /// Notified when `queue`, `has_read`, `has_all_up_to` or `has_tried_up_to` may have changed.
  [[nodiscard]] ConditionVariable& progressed() { return progressed_; }
  /// Returns the latest error while any key awaits a retry, and nullopt otherwise.
  [[nodiscard]] const std::optional<Error>& last_error() const {
    return last_error_ ? last_error_ : cuts_.error();
  }

 private:
  /// The local replica's ID and its position in the peer's change feed.
  using ReaderPosition = std::pair<catalog::ReplicaId, catalog::FeedPosition>;
  /// The end of the peer's change feed at one moment, and the peer's version vector at that moment.
  struct FeedEnd {
    catalog::FeedPosition position = 0;
    catalog::VersionVector clock;
  };
  [[nodiscard]] asio::awaitable<void> listen(Context context);
  [[nodiscard]] asio::awaitable<void> wake_for_retry(Context context);
  [[nodiscard]] asio::awaitable<void> work(Context context);
  [[nodiscard]] Task<void> apply(const Context& context, const ReplicationQueue::Attempt& attempt);
  [[nodiscard]] Task<void> apply(const Context& context, const catalog::FeedEntry& offer,
                                 replica::KeyHistory history = replica::KeyHistory::to_fetch);
  void record_failure(const ReplicationQueue::Attempt& attempt, const Error& error, Fault fault);
  void record_result(const catalog::FeedEntry& offer, const Result<replica::Applied>& applied);
  void begin_feed();
  [[nodiscard]] Task<void> read_page(const Context& context);
  [[nodiscard]] asio::awaitable<void> free_space(Context context);
  [[nodiscard]] Task<void> apply_later_deletes(const Context& context);
  [[nodiscard]] Task<void> save(const Context& context);

  [[nodiscard]] bool is_paused() const {
    return is_retired_ || member_.is_stopping || member_.is_paused() || peer_.self().is_paused ||
           !applier_.knows_roles() || (member_.is_landing() && !member_.lands_with(peer_));
  }
  [[nodiscard]] bool is_feed_valid() const;
  /// Returns true if the queue and the positions show what the local replica holds.
  [[nodiscard]] bool is_reading() const {
    return is_feed_valid() && !is_provisional_ && !cuts_.is_active();
  }
  [[nodiscard]] bool may_start() const;
  [[nodiscard]] bool should_read() const;
  [[nodiscard]] bool should_free_space() const;
  [[nodiscard]] bool should_save() const;
  [[nodiscard]] catalog::FeedPosition position() const;

  World& world_;
  Member& member_;
  replica::Applier& applier_ = member_.replica->applier();
  replica::Peer& peer_;
  Events& events_;
  FailureLog& failures_;
  BusyTime& copy_time_;
  const Arbiter& arbiter_;
  ReplicationQueue queue_;
  Window window_;
  CutFollower cuts_;
  catalog::ReplicaId feed_id_ = 0;           ///< the peer's replica ID when reading began
  std::uint64_t lost_results_ = 0;           ///< `Applier::lost_results` when reading began
  catalog::FeedPosition read_position_ = 0;  ///< how far the peer's change feed was read
  std::optional<FeedEnd> pending_end_;       ///< the catch-up goal: a past end of the change feed
  catalog::FeedPosition last_end_ = 0;       ///< the latest end of the feed that was read
  catalog::FeedPosition applied_end_ = 0;    ///< all changes up to this end of the feed are applied
  ReaderPosition acknowledged_position_;     ///< the position last reported to the peer
  catalog::FeedPosition deletes_end_ = 0;    ///< how far `apply_later_deletes` has read the feed
  MonoTime next_save_{};
  MonoTime next_page_{};
  std::optional<Error> last_error_;
  std::size_t urgent_calls_ = 0;  ///< `replicate_now` calls in flight
  /// The follower applies changes during a long first scan of the store, as it would apply pushes.
  /// That does not count as progress: after the scan, the follower reads the same changes again.
  bool is_provisional_ = false;
  bool has_retry_timer_ = false;
  bool is_freeing_space_ = false;
  bool is_retired_ = false;
  Signal wakeup_;  ///< wakes `run`
  ConditionVariable progressed_;
  TaskGroup tasks_;
};

}  // namespace godwit::group
