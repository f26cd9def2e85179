#pragma once

#include "primary/peer.h"
#include "primary/restoring.h"
#include "primary/window.h"

// The target's side of a feed (feed.h): receives the primary's entries in order, and fetches the
// bodies that have not come with them.
//
// Each stream of the journal fetches in *rounds*. A round aims at the received state. If the
// primary has already dropped a body of that state, because a key changes faster than it is copied,
// the rounds aim at the primary's *goals* instead, whose bodies the primary keeps.
namespace godwit::log {

/// Thread safety: engine executor only; calls may run concurrently.
class Follower final : public Target {
 public:
  /// All parts outlive the follower.
  struct Parts {
    Replica& replica;
    Peer& self;
    OtherStores& others;
    FailureLog& failures;
    std::function<Peer&()> primary;
    std::function<void()> on_change;  ///< of `state`, apart from the journal's progress
  };

  Follower(World& world, Parts parts)
      : world_(world),
        parts_(std::move(parts)),
        limiter_(world, parts_.self.options().bandwidth),
        turn_(world),
        tasks_(world.executor()) {}

  Task<LogState> promise(const Context& context, const Epoch& epoch) override;
  Task<LogState> join(const Context& context, const Join& join) override;
  Task<PageDifferences> compare(const Context& context, const RowPage& page) override;
  Task<void> append(const Context& context, Append message) override;
  Task<void> stage(const Context& context, const Staging& body,
                   transfer::PrefetchedBody& bytes) override;
  Task<void> await_install(const Context& context, const std::string& key,
                           const Position& entry) override;

  /// Makes the calls of the present session fail, and stops its work.
  void interrupt();
  /// Ends the session, and drops the staged bodies without an entry. Must end before the replica
  /// closes, and before the store leads.
  [[nodiscard]] asio::awaitable<void> stop();

  void set_bandwidth(transfer::BandwidthTimetable limit) { limiter_.set(std::move(limit)); }

  [[nodiscard]] Task<LogState> describe(const Context& context);
  [[nodiscard]] Epoch promised() const;
  [[nodiscard]] FollowerState state() const;
  /// Sets the fields of `report` that count bodies.
  void add_counts(StoreReport& report) const;
  /// Returns true if the store follows a primary, and has applied an entry of that epoch.
  [[nodiscard]] bool is_current() const;
  /// See OtherStores::has_caught_up.
  [[nodiscard]] bool has_caught_up() const;
  /// Returns true if the catalog shows the primary's entries up to `commit`, and only commits.
  [[nodiscard]] bool has_reached(const Position& commit) const;
  /// Returns the last entry that may have been applied without a commit.
  [[nodiscard]] Position last_flushed() const { return last_flushed_; }

 private:
  /// A staged body that awaits its entry.
  struct Held {
    std::uint64_t ticket = 0;
    StagedBody body;
  };

  [[nodiscard]] Journal& journal() const { return parts_.replica.journal(); }
  [[nodiscard]] Result<void> check_session(const SessionId& session) const;
  [[nodiscard]] Task<void> flush(const Context& context);
  [[nodiscard]] asio::awaitable<void> end_session();
  [[nodiscard]] Task<bool> accept(const Context& context, const Epoch& epoch);

  void drop_abandoned();
  [[nodiscard]] Delivery unpack(Shipment shipment);
  [[nodiscard]] Task<void> receive(const Context& context, std::vector<Shipment> entries);

  void start_rounds();
  [[nodiscard]] asio::awaitable<void> fetch_stream(Context context, std::string stream);
  [[nodiscard]] Task<void> fetch_round(const Context& context, std::span<const format::Row> rows);
  [[nodiscard]] Task<void> fetch(const Context& context, const format::Row& row);
  [[nodiscard]] bool gives_up(const format::Row& row, const Error& error);
  [[nodiscard]] bool is_committed(const format::Row& row) const;
  [[nodiscard]] Task<void> refill_if_deletes_wait(const Context& context);
  [[nodiscard]] asio::awaitable<void> watch_filling(Context context);

  World& world_;
  const Parts parts_;
  transfer::BandwidthLimiter limiter_;
  KeyLocks turn_;                     ///< held by each call that changes the session or the log
  std::optional<Place> promised_in_;  ///< the segment with the last promise
  std::map<std::string, Held> held_;  ///< by ID; of the promised epoch
  Position last_flushed_ = journal().received().end();

  SessionId last_session_;
  MonoTime joined_at_{};
  std::optional<CancelSource> session_;  ///< absent between two sessions
  Append latest_;                        ///< without its entries
  std::uint64_t first_commit_ = 0;       ///< in the session's first message
  std::optional<RowComparer> comparer_;
  std::vector<Delivery> pieces_;  ///< of an entry that lacks its last piece

  std::set<std::string> running_;             ///< the streams with a `fetch_stream`
  std::set<std::string> fetching_;            ///< the IDs of the bodies on their way
  std::map<std::string, int> failed_copies_;  ///< by ID
  Bytes bytes_in_flight_ = 0;
  Bytes window_ = kInitialWindow;
  Bytes fetched_ = 0;
  std::uint64_t missed_goals_ = 0;
  std::uint64_t failed_bodies_ = 0;
  std::uint64_t failed_fetches_ = 0;
  bool is_full_ = false;  ///< The last fetch has found no room for its body.
  SyncProgress sync_{.is_total_known = false};
  ConditionVariable changed_;
  TaskGroup tasks_;
};

}  // namespace godwit::log
