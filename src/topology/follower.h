#pragma once

#include <set>
#include <string>
#include <utility>

#include "replica/replica.h"
#include "topology/events.h"
#include "topology/health.h"
#include "topology/metrics.h"
#include "topology/window.h"

namespace godwit::topology {

/// A time that follows its samples, each by an eighth; 0 until there is one.
struct Smoothed {
  Duration value{};
  void add(Duration sample) {
    value = value == Duration::zero() ? sample : value + (sample - value) / 8;
  }
};

/// A replica of a group, and what is known of how it does.
struct Member {
  std::unique_ptr<replica::Replica> replica;
  Bytes part_size = 0;  ///< see replica::ReplicaOptions
  CopyLimits limits = {};
  bool is_stopping = false;  ///< no further copy to it begins
  bool is_removed = false;   ///< from the group. Calls under way may still use it
  HealthTracker health = {};
  TargetCounts counts = {};  ///< of what others have brought there
  WallTime counted_since{};
  /// Keys that are dead letters in the window of one of its followers, or of several.
  std::set<std::string> dead_letters = {};
  Smoothed round_trip = {};
  Smoothed read_time = {};
  /// Under ConflictPolicy::manual: the first names in its conflict archive, as of when it had
  /// archived so many objects. Absent: not listed yet.
  std::vector<std::string> conflicts = {};
  std::optional<std::uint64_t> conflicts_as_of = {};

  [[nodiscard]] const std::string& name() const { return replica->name(); }
  /// It takes writes, and exchanges nothing with the others.
  [[nodiscard]] bool is_paused() const { return replica->self().is_paused; }
};

/// Whether a store knows of a change of the key that another one lacks, or may have made one that
/// nobody has answered yet. Asks the catalogs alone. Failure: theirs.
[[nodiscard]] Task<bool> has_news(const Member& store, const Member& other, const std::string& key);

/// Brings one member what another one has: it reads the other's feed from where it stood, applies
/// each key, and remembers how far it is.
///
/// The feed is read on while keys are under way or wait to be tried again (Window). Until they are
/// applied the peer is told of no position behind the oldest of them, and its clock is not taken
/// over. After a restart the feed is read again from there. Concurrency: engine executor.
class Follower {
 public:
  Follower(World& world, Member& member, replica::Peer& peer, Events& events, BusyTime& moving);

  /// Until `context` is cancelled, and the peer's catalog wakes it.
  [[nodiscard]] asio::awaitable<void> run(Context context);
  /// Brings the member at once what the peer tells of a key (Peer::read_key), ahead of the feed.
  /// Failure: as Replica::apply; limit_exceeded where a thousand are being brought: the feed will.
  [[nodiscard]] Task<void> replicate_now(const Context& context, const catalog::Offer& known);
  [[nodiscard]] const Member& member() const { return member_; }
  [[nodiscard]] replica::Peer& peer() const { return peer_; }
  /// The member knows all that the peer does.
  [[nodiscard]] bool has_all() const;
  /// The member knows all that the peer did when its feed ended at `end`, which was after this
  /// process began. A position behind `end` does not prove that: a key that has changed again since
  /// has moved on in the feed.
  [[nodiscard]] bool has_all_up_to(catalog::FeedPosition end) const;
  /// The age of the peer's oldest change that is not there yet; 0 where there is none.
  [[nodiscard]] Duration lag(WallTime now) const;
  /// Writes that the peer has and the member lacks, as their clocks tell: at most so many.
  [[nodiscard]] std::uint64_t waiting() const;
  /// What the feed has told, and is not applied yet.
  [[nodiscard]] const Window& window() const { return window_; }
  /// Whether it has read the feed up to there.
  [[nodiscard]] bool has_read(catalog::FeedPosition position) const;
  /// As `has_all_up_to`, but for dead letters.
  [[nodiscard]] bool has_tried_up_to(catalog::FeedPosition end) const;
  /// Tries a dead letter now. Failure: why it is one still.
  [[nodiscard]] Task<void> retry(const Context& context, const std::string& key);
  /// One of the two has left the group, or is back: then the feed is read from where the catalog
  /// says.
  void set_retired(bool is_retired);
  [[nodiscard]] bool is_retired() const { return is_retired_; }
  /// Its limits have changed.
  void wake() { news_.notify_all(); }
  /// Why a key has failed that is tried again; absent where none is.
  [[nodiscard]] const std::optional<Error>& trouble() const { return trouble_; }

 private:
  /// Who has read the peer's feed, and up to where.
  using Reader = std::pair<catalog::ReplicaId, catalog::FeedPosition>;
  /// The end of the feed at some moment, and what the peer knew then.
  struct FeedEnd {
    catalog::FeedPosition position = 0;
    catalog::Clock clock;
  };
  [[nodiscard]] asio::awaitable<void> listen(Context context);
  [[nodiscard]] asio::awaitable<void> remind(Context context);
  [[nodiscard]] asio::awaitable<void> work(Context context);
  [[nodiscard]] Task<void> apply(const Context& context, const Window::Turn& turn);
  [[nodiscard]] Task<void> apply(const Context& context, const catalog::Offer& offer);
  [[nodiscard]] asio::awaitable<Fault> fault_of(const Context& context, const Window::Turn& turn,
                                                const Error& error) const;
  void note_failure(const Window::Turn& turn, const Error& error, Fault fault);
  void note_applied(const catalog::Offer& offer, const replica::Applied& applied);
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
  Window window_;
  catalog::ReplicaId of_ = 0;           ///< whose feed that is
  catalog::FeedPosition read_ = 0;      ///< up to where
  std::optional<FeedEnd> end_;          ///< its clock is taken over once all up to there is applied
  catalog::FeedPosition last_end_ = 0;  ///< of the feed, as it was read
  catalog::FeedPosition applied_end_ = 0;  ///< the last one up to which all is applied
  Reader acknowledged_position_;           ///< what the peer knows of that
  MonoTime next_save_{};
  MonoTime next_page_{};
  std::optional<Error> trouble_;
  std::size_t urgent_ = 0;  ///< at this moment, by `replicate_now`
  bool is_reminded_ = false;
  bool is_retired_ = false;
  Signal news_;
  TaskGroup tasks_;
};

}  // namespace godwit::topology
