#pragma once

#include <set>
#include <string>
#include <utility>

#include "group/events.h"
#include "group/health.h"
#include "group/metrics.h"
#include "group/window.h"
#include "replica/replica.h"

namespace godwit::group {

/// An exponential moving average of durations with weight 1/8. Zero until the first sample.
struct Smoothed {
  Duration value{};
  void add(Duration sample) {
    value = value == Duration::zero() ? sample : value + (sample - value) / 8;
  }
};

/// A replica that this node serves, with its health and statistics.
struct Member {
  std::unique_ptr<replica::Replica> replica;
  Bytes part_size = 0;  ///< see replica::ReplicaOptions
  CopyLimits limits = {};
  bool is_stopping = false;  ///< no new copies to this replica may start
  bool is_removed = false;   ///< removed from the group; in-flight calls may still use it
  HealthTracker health = {};
  TargetCounts counts = {};  ///< writes replicated to this replica
  WallTime counted_since{};
  /// The keys that are dead letters in at least one of this replica's followers.
  std::set<std::string> dead_letters = {};
  Smoothed round_trip = {};
  Smoothed read_time = {};
  /// Under ConflictPolicy::manual: the first unresolved names in the conflict archive, and the
  /// replica's archive counter when they were listed (absent: not listed yet).
  std::vector<std::string> conflicts = {};
  std::optional<std::uint64_t> conflicts_as_of = {};

  [[nodiscard]] const std::string& name() const { return replica->name(); }
  /// Returns true if replication to and from this replica is paused. It still accepts writes.
  [[nodiscard]] bool is_paused() const { return replica->self().is_paused; }
};

/// Returns true if `store` has a change of `key`, possibly still pending, that `other` lacks. Reads
/// only the catalogs. Errors: catalog errors.
[[nodiscard]] Task<bool> has_news(const Member& store, const Member& other, const std::string& key);

/// Replicates from one peer to one member: reads the peer's change feed from the saved position,
/// applies each key, and saves its progress.
///
/// The follower keeps reading the feed while earlier keys are in flight or await a retry (see
/// Window). It never reports a position past the oldest unapplied key, and joins the peer's clock
/// only after those keys are applied. After a restart it resumes from the saved position.
/// Thread safety: engine executor only.
class Follower {
 public:
  Follower(World& world, Member& member, replica::Peer& peer, Events& events, BusyTime& moving);

  /// Replicates until `context` is cancelled. After cancelling, call the peer's `wake`.
  [[nodiscard]] asio::awaitable<void> run(Context context);
  /// Applies `known`, a result of Peer::read_key, immediately and ahead of the feed.
  /// Errors: as for Replica::apply; limit_exceeded if 1000 such calls are in flight, in which case
  /// the feed delivers the write later.
  [[nodiscard]] Task<void> replicate_now(const Context& context, const catalog::FeedEntry& known);
  [[nodiscard]] const Member& member() const { return member_; }
  [[nodiscard]] replica::Peer& peer() const { return peer_; }
  /// Returns true if the member has every write that the peer has.
  [[nodiscard]] bool has_all() const;
  /// Returns true if the member has every write that the peer had when its feed ended at `end`.
  /// Having read past `end` is not enough, because a key that changed again has moved to a later
  /// position. REQUIRES: `end` was read after this process started.
  [[nodiscard]] bool has_all_up_to(catalog::FeedPosition end) const;
  /// Returns the age of the peer's oldest unapplied change, or 0 if there is none.
  [[nodiscard]] Duration lag(WallTime now) const;
  /// Returns an upper bound on the number of the peer's writes that the member is missing.
  [[nodiscard]] std::uint64_t waiting() const;
  /// Returns the keys that were read from the feed but are not yet applied.
  [[nodiscard]] const ReplicationQueue& window() const { return window_; }
  /// Returns true if the feed has been read, though not necessarily applied, up to `position`.
  [[nodiscard]] bool has_read(catalog::FeedPosition position) const;
  /// Like `has_all_up_to`, but ignores dead letters.
  [[nodiscard]] bool has_tried_up_to(catalog::FeedPosition end) const;
  /// Retries a dead letter now. Errors: the error of the new attempt.
  [[nodiscard]] Task<void> retry(const Context& context, const std::string& key);
  /// Retires the follower when the member or the peer leaves the group, or reactivates it when both
  /// are back. Reading then resumes from the position saved in the catalog.
  void set_retired(bool is_retired);
  [[nodiscard]] bool is_retired() const { return is_retired_; }
  /// Wakes the follower after the member's limits have changed.
  void wake() { news_.notify_all(); }
  /// Returns the latest error while any key awaits a retry, and nullopt otherwise.
  [[nodiscard]] const std::optional<Error>& trouble() const { return trouble_; }

 private:
  /// A reader's replica ID and its position in the peer's feed.
  using Reader = std::pair<catalog::ReplicaId, catalog::FeedPosition>;
  /// An end position of the feed, and the peer's clock at that time.
  struct FeedEnd {
    catalog::FeedPosition position = 0;
    catalog::Clock clock;
  };
  [[nodiscard]] asio::awaitable<void> listen(Context context);
  [[nodiscard]] asio::awaitable<void> remind(Context context);
  [[nodiscard]] asio::awaitable<void> work(Context context);
  [[nodiscard]] Task<void> apply(const Context& context, const ReplicationQueue::Turn& turn);
  [[nodiscard]] Task<void> apply(const Context& context, const catalog::FeedEntry& offer);
  [[nodiscard]] asio::awaitable<Fault> fault_of(const Context& context,
                                                const ReplicationQueue::Turn& turn,
                                                const Error& error) const;
  void note_failure(const ReplicationQueue::Turn& turn, const Error& error, Fault fault);
  void note_applied(const catalog::FeedEntry& offer, const replica::Applied& applied);
  void begin_feed();
  void clear();
  [[nodiscard]] Task<void> read_on(const Context& context);
  [[nodiscard]] Task<void> save(const Context& context);

  [[nodiscard]] bool is_paused() const {
    return is_retired_ || member_.is_stopping || member_.is_paused() || peer_.self().is_paused;
  }
  [[nodiscard]] bool knows_clock() const;
  [[nodiscard]] bool has_news() const;
  [[nodiscard]] bool has_progress() const;
  [[nodiscard]] catalog::FeedPosition saved() const;
  [[nodiscard]] catalog::FeedPosition position() const;

  World& world_;
  Member& member_;
  replica::Peer& peer_;
  Events& events_;
  BusyTime& moving_;
  ReplicationQueue window_;
  catalog::ReplicaId of_ = 0;              ///< the peer's replica ID when its feed was read
  catalog::FeedPosition read_ = 0;         ///< the position read so far
  std::optional<FeedEnd> end_;             ///< join its clock once everything up to it is applied
  catalog::FeedPosition last_end_ = 0;     ///< the latest end of the feed that was read
  catalog::FeedPosition applied_end_ = 0;  ///< the latest end up to which everything is applied
  Reader acknowledged_position_;           ///< the position last reported to the peer
  MonoTime next_save_{};
  MonoTime next_page_{};
  std::optional<Error> trouble_;
  std::size_t urgent_ = 0;  ///< `replicate_now` calls in flight
  bool is_reminded_ = false;
  bool is_retired_ = false;
  Signal news_;
  TaskGroup tasks_;
};

}  // namespace godwit::group
