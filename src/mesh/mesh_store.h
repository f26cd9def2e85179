#pragma once

#include "mesh/peer.h"
#include "mesh/tracking.h"
#include "primary/serving/primary_group.h"

namespace godwit::mesh {

/// The durable state of a store's replication.
struct Progress {
  std::map<std::string, Cursor> merged = {};        ///< of the other stores' changes
  std::map<std::string, std::string> read_by = {};  ///< the other stores' Cursor::name here
  bool may_vote = false;
  bool is_paused = false;
  bool is_tracked = false;  ///< Every shared row has a row of CAUSALITY.

  bool operator==(const Progress&) const = default;
};

/// Returns true if the store of `rows` has read the other stores. Errors: those of `rows`.
[[nodiscard]] Result<bool> is_complete(const log::Rows& rows);

/// A store of this process: a group of one store, which opens as soon as possible, and which
/// exchanges its changes with other stores. Errors and thread safety: as for Peer.
class MeshStore final : public Peer {
 public:
  /// All parts outlive the store.
  struct Parts {
    FailureLog& failures;
    Events& events;
    std::function<std::vector<Peer*>()> peers;  ///< including this store; the nearest first
    std::function<void()> on_change;            ///< of the report
    std::function<void(const format::Entry&)> on_entry;
    std::function<void()> on_restart;  ///< Any row may have changed.
  };
  struct Options {
    log::GroupOptions group;
    ConflictPolicy policy = ConflictPolicy::last_write_wins;
    Duration max_clock_drift = std::chrono::minutes(1);
  };

  MeshStore(World& world, Parts parts, log::ReplicaSet::Setup setup, Options options);
  ~MeshStore() override;

  /// Opens the store, and keeps its Progress, until `context` is cancelled.
  [[nodiscard]] asio::awaitable<void> run(Context context);
  /// Calls log::PrimaryGroup::close_within. REQUIRES: `run` and all other calls have ended.
  [[nodiscard]] asio::awaitable<void> close(Duration patience);

  /// Returns null until the store has been opened.
  [[nodiscard]] log::PrimaryGroup* group() const { return group_.get(); }
  /// Returns `group`, or else why the store is not open.
  [[nodiscard]] Result<log::PrimaryGroup*> open_group() const;
  [[nodiscard]] Store& store() const { return setup_.store; }
  [[nodiscard]] Rules& rules() { return rules_; }
  [[nodiscard]] Task<KeyVersions> read(const Context& context, const std::string& key);

  enum class IfMissing : std::uint8_t {
    fail,
    leave_hole  ///< The installer keeps trying to fetch the body.
  };
  /// Fetches the new bodies of `offer`, preferably from `source`, and then merges the offer. If a
  /// body has been replaced meanwhile, merges the present state of `source` instead. `bytes` is as
  /// in Push. Errors: also precondition_failed for a time beyond `max_clock_drift`.
  [[nodiscard]] Task<void> merge(const Context& context, Peer& source, KeyVersions offer,
                                 IfMissing missing = IfMissing::fail,
                                 const std::optional<std::string>* bytes = nullptr);

  /// Calls `track_later` for `keys`.
  [[nodiscard]] Task<void> track_keys(const Context& context, std::span<const std::string> keys);

  /// Returns a token that is cancelled unless `progress` describes the store's rows, and the store
  /// is not paused.
  [[nodiscard]] const CancelToken& session() const { return session_.token(); }
  /// Changes reach the log within half a minute.
  [[nodiscard]] Progress& progress() { return progress_; }
  [[nodiscard]] Task<void> set_paused(const Context& context, bool is_paused);
  /// Returns the time since which the store may lack writes that it has acknowledged.
  [[nodiscard]] MonoTime doubted_since() const { return doubted_since_; }
  /// Takes the priority and the limits of `options`.
  void set_limits(const log::MemberOptions& options);
  void check_soon();
  /// Gives the store its vote, and records the vote immediately.
  void grant_vote();

  /// The store has had all keys of the reachable stores. Its set keeps this field.
  bool is_complete = false;
  /// Fails with unavailable unless `is_complete`, because the absence of a key then means nothing.
  [[nodiscard]] Result<void> check_complete() const;
  /// The offers that await their merge, and the last error of a merge. The pullers keep these
  /// fields.
  std::uint64_t unmerged = 0;
  std::map<std::string, std::string> merge_errors;  ///< by source
  [[nodiscard]] const TargetCounts& counts() const { return counts_; }

  const log::MemberOptions& options() const override { return setup_.options; }
  bool is_opening() const override { return !is_loaded_ && !error_; }
  bool is_paused() const override { return progress_.is_paused; }
  const Error* fault() const override;
  Report report() const override;
  Task<ChangePage> changes(const Context& context, const ChangeQuery& query) override;
  Task<Vote> vote(const Context& context, const std::string& key, bool pins) override;
  Task<void> take(const Context& context, const Push& push) override;
  Task<GetResult> open_body(const Context& context, const format::Body& body,
                            const std::optional<ByteRange>& range) override;

 private:
  class Others;
  class Merge;

  [[nodiscard]] log::Replica& replica() const { return group_->replica(); }
  [[nodiscard]] Result<void> check_session() const;
  [[nodiscard]] Task<void> advance(const Context& context);
  [[nodiscard]] Task<void> load(const Context& context);
  [[nodiscard]] Task<void> track_earlier_rows(const Context& context);
  [[nodiscard]] Task<void> save(const Context& context);
  [[nodiscard]] Task<void> drop_tombstones(const Context& context);
  [[nodiscard]] Task<void> count_backlog(const Context& context, std::string reader,
                                         std::string after);
  [[nodiscard]] Task<ChangePage> read_changes(const Context& context, const Cursor& after);
  void observe(const format::Entry& entry);
  void restart();
  void doubt();

  World& world_;
  const Parts parts_;
  log::ReplicaSet::Setup setup_;
  Options options_;
  Rules rules_;
  const std::unique_ptr<Others> others_;
  std::unique_ptr<log::PrimaryGroup> group_;
  std::optional<Error> error_;  ///< of opening the store or loading its Progress
  log::EpochEnds cached_;       ///< the history in the catalog before the store was opened
  bool is_loaded_ = false;
  std::uint64_t restarts_ = 0;
  CancelSource session_;

  Progress progress_;
  Progress saved_;
  MonoTime next_save_{};
  MonoTime doubted_since_{};
  std::map<std::string, Backlog> backlogs_;  ///< by reader
  std::uint64_t changes_ = 0;
  std::string swept_;  ///< No earlier change is a tombstone.
  MonoTime next_sweep_;

  KeyLocks fetching_;
  transfer::BandwidthLimiter limiter_;
  std::deque<std::pair<MonoTime, std::shared_ptr<void>>> pins_;  ///< with their ends
  TargetCounts counts_;
  ConditionVariable changed_;
  ConditionVariable is_due_;
};

}  // namespace godwit::mesh
