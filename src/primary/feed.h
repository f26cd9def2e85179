#pragma once

#include "primary/member.h"
#include "primary/pending_writes.h"
#include "primary/window.h"

// Keeps one target's log equal to the primary's, during one epoch. The other side is follower.h.
//
// The feed keeps each entry until the target has it, so a new session continues where a broken one
// has ended. A target that cannot continue from that memory *jumps*. Entries travel ahead of
// bodies, and the feed pins the bodies of one *goal* per bucket, so that the target advances under
// any load.
namespace godwit::log {

/// The bytes that an entry counts as, with its inline body.
inline constexpr Bytes kCostOfEntry = 4 * kKiB;

/// Thread safety: engine executor only.
class Feed {
 public:
  /// All parts outlive the feed.
  struct Parts {
    Member& primary;
    Peer& target;
    FailureLog& failures;
    std::function<void()> on_change;      ///< of `is_in_sync` or `received_index`
    std::function<void()> on_superseded;  ///< The target has promised a later epoch.
  };
  /// The facts of the feed's epoch.
  struct Term {
    Position first;
    std::uint64_t last_unproven = 0;  ///< from the first entry
    bool replays = false;             ///< see Divergence
  };

  /// The first call of `ship` has the entry after `previous`.
  Feed(World& world, Parts parts, const Term& term, const Position& previous);

  /// Feeds the target until `in_epoch` is cancelled, or `stop` is called.
  [[nodiscard]] asio::awaitable<void> run(Context in_epoch);
  void stop() { stop_.cancel(); }

  /// Queues an entry of the primary, with the inline `bodies` and the target's copies of the
  /// others.
  void ship(const format::Entry& entry, std::span<StagedBody> bodies);
  /// Takes notice of the commit index and of the target's state. See Append for the arguments.
  void update(std::uint64_t commit, bool is_awaited, const std::vector<std::uint64_t>& abandoned);

  /// Writes a body at the target before the entry exists, and returns its handle for
  /// StagedBody::copies, which must not outlive the feed. Gives up once `is_futile`
  /// returns true. Errors: those of Target::stage.
  [[nodiscard]] Task<std::shared_ptr<void>> stage(const Context& context, const Destination& to,
                                                  transfer::PrefetchedBody& bytes,
                                                  std::function<bool()> is_futile);
  /// Calls Target::await_install, until the target becomes unavailable.
  [[nodiscard]] Task<void> await_install(const Context& context, const std::string& key,
                                         std::uint64_t index) const;
  /// Returns true if bodies have been on their way for `time`, and none has arrived meanwhile.
  [[nodiscard]] bool is_staging_for(Duration time) const {
    return uploads_ > 0 && world_.mono_now() - last_upload_ >= time;
  }
  /// Ends `is_in_sync` for a moment, because the target has refused a body.
  void distrust();
  /// Ends `is_in_sync` until the target has caught up again, if its lag has grown beyond a moment.
  void require_short_lag();
  [[nodiscard]] bool is_distrusted() const { return world_.mono_now() < distrusted_until_; }

  [[nodiscard]] Peer& target() const { return parts_.target; }
  [[nodiscard]] bool is_filling() const { return state_.is_filling; }
  /// Returns the index up to which the target is complete, or 0 before the epoch's first entry.
  [[nodiscard]] std::uint64_t complete_index() const { return complete_index_; }
  /// Returns the last entry whose arrival the target has confirmed.
  [[nodiscard]] std::uint64_t received_index() const {
    return std::max(received_index_, complete_index_);
  }
  /// Returns true if the entry `index`, which belongs to `bucket`, is complete at the target.
  [[nodiscard]] bool has(std::uint64_t index, const std::string& bucket) const;
  /// Returns the number of entries that the target lacks. Before a jump, this is a lower bound.
  [[nodiscard]] std::uint64_t backlog() const;
  /// Returns false if the target has not reported its position, and cannot do so now.
  [[nodiscard]] bool is_backlog_known() const {
    return complete_index_ > 0 || state_.complete != Position() || target().is_available();
  }
  /// Returns the age of the oldest entry that the target lacks, to a tenth of a second.
  [[nodiscard]] Duration lag() const;
  /// Returns true if the target follows, has caught up, and has not stalled since.
  [[nodiscard]] bool is_in_sync() const;
  /// Returns true if the target has had work, and has made no progress, for `time`.
  [[nodiscard]] bool is_stuck_for(Duration time) const;
  /// Returns true if the target may be about to hand over diverged writes.
  [[nodiscard]] bool is_joining() const {
    return phase_ == Phase::joining ||
           (phase_ == Phase::away && sessions_ == 0 && target().is_available());
  }
  /// Returns true if the target works through a backlog, but not through its initial sync.
  [[nodiscard]] bool is_catching_up() const;
  /// Returns a count of bytes that grows with the target's work. See `kCostOfEntry`.
  [[nodiscard]] Bytes progress() const { return state_.fetched + kCostOfEntry * complete_index_; }
  /// Returns the number of bodies that the target has given up, and that the primary has.
  [[nodiscard]] std::uint64_t holes() const;
  /// Returns true if the target has too many holes to stand in for the primary.
  [[nodiscard]] bool keeps_making_holes() const { return holes() >= 10; }
  /// Returns true if the target may be in sync soon.
  [[nodiscard]] bool is_promising() const;

  /// The leader's decisions about the target.
  struct Status {
    bool is_counted = false;  ///< Commits may rely on the target, which therefore has a seat.
    /// The last acknowledged protection that the target did not have at that time.
    std::uint64_t missed_protection = 0;
    MonoTime leased_until{};  ///< see Roster::grant_lease
  };
  Status status;

 private:
  friend class FeedReport;

  enum class Phase : std::uint8_t { away, joining, catching_up, in_sync };
  /// When the entry `index` was shipped.
  struct Sample {
    std::uint64_t index = 0;
    MonoTime time;
  };
  struct Queued {
    Shipment shipment;
    std::vector<std::shared_ptr<void>> copies = {};  ///< the handles of the staged bodies
    Bytes memory = 0;
  };
  /// The bodies that the target has to fetch for the shipped state of one bucket.
  struct Wants {
    struct Body {
      std::uint64_t index = 0;  ///< of the entry
      std::string id;
    };
    std::map<RowId, Body> bodies;
    std::uint64_t last_index = 0;  ///< of the bucket's entries
    std::uint64_t goal = 0;
    std::vector<std::shared_ptr<void>> pins;
  };

  [[nodiscard]] Replica& primary() const { return *parts_.primary.replica(); }

  void note_wants(const Queued& queued);
  void renew_goals(bool renews_all);
  void drop_oldest();

  [[nodiscard]] Task<void> follow(const Context& context);
  [[nodiscard]] Task<void> jump(const Context& context);
  [[nodiscard]] Task<void> hand_over(const Context& context, std::span<const format::Row> items);
  [[nodiscard]] Task<void> send_messages(const Context& context);
  [[nodiscard]] bool has_room() const;
  [[nodiscard]] Append next_message();
  [[nodiscard]] asio::awaitable<void> send(Context context, Append message, Result<void>& outcome);
  [[nodiscard]] asio::awaitable<void> await_adoption(Context context);
  void report_news();

  World& world_;
  const Parts parts_;
  const Term term_;
  const Epoch epoch_;
  Phase phase_ = Phase::away;
  std::uint64_t sessions_ = 0;
  CancelSource stop_;
  CancelSource session_;
  CancelSource presence_;  ///< cancelled while the target is unavailable

  std::set<std::uint64_t> tickets_;  ///< of the living handles
  std::uint64_t next_ticket_ = 0;
  std::size_t uploads_ = 0;
  MonoTime last_upload_{};
  std::map<std::string, Wants> wants_;  ///< by bucket

  Position before_queue_;
  std::deque<Queued> queue_;
  Bytes queued_bytes_ = 0;
  std::optional<std::size_t> sent_;  ///< the number of queued entries; absent: a jump is due
  std::optional<RowMap> changed_during_jump_;
  std::deque<Shipment> jump_;    ///< the unsent pieces
  std::uint64_t jumped_to_ = 0;  ///< in this session
  std::uint64_t messages_ = 0;
  std::size_t in_flight_ = 0;
  Bytes bytes_in_flight_ = 0;
  Bytes window_ = kInitialWindow;
  MonoTime news_due_ = kNoDeadline;  ///< when a message without entries is due

  FollowerState state_;
  std::uint64_t last_index_;
  std::uint64_t commit_ = 0;
  std::vector<std::uint64_t> abandoned_;
  bool is_awaited_ = false;
  std::uint64_t adopted_ = 0;
  std::uint64_t received_index_ = 0;
  std::uint64_t complete_index_ = 0;
  std::deque<Sample> samples_;  ///< of the entries that the target lacks
  PendingWrites pending_{last_index_};
  MonoTime last_progress_;
  MonoTime completed_at_{};
  MonoTime distrusted_until_{};
  ConditionVariable changed_;
};

/// Describes a feed's target to operators.
class FeedReport {
 public:
  /// `feed` must outlive this object.
  explicit FeedReport(const Feed& feed) : feed_(feed) {}

  /// Like Feed::backlog and Feed::lag, but without godwit's own entries, as far as known.
  [[nodiscard]] std::uint64_t pending_writes() const;
  [[nodiscard]] Duration write_lag() const;
  /// Returns the users' writes missing at the target, or nothing if the queue has dropped some.
  [[nodiscard]] std::optional<std::vector<WriteAtRisk>> lacking_writes() const;
  /// Returns when Feed::complete_index has last advanced.
  [[nodiscard]] MonoTime completed_at() const { return feed_.completed_at_; }

 private:
  const Feed& feed_;
};

}  // namespace godwit::log
