#pragma once

#include "primary/voters.h"

// Keeps the two lists that a successor relies on ahead of what the leader does.
//
// A target has a *seat* before any commit counts on it, and keeps that seat until the other targets
// hold all commits. A target is *named* only while the mode's promise holds for it. Neither list
// changes while a read lease depends on it.
namespace godwit::log {

/// The duration of a read lease. See Roster::grant_lease.
inline constexpr Duration kReadLease = std::chrono::seconds(2);

/// With several nodes, a coordinator records the *named* targets, which may take over without an
/// operator. A target is named only once the mode's promise holds for it, and the record of its
/// removal precedes the first commit that breaks that promise.
struct Naming {
  Names named = {};  ///< at the start of the epoch
  /// Null in a single process. After an error, the change may still take effect until the next.
  std::function<Task<void>(const Context&, const Names&)> record = {};
  Duration max_lag{};  ///< see FailoverConfig
};

/// Changes Peer::has_seat, wherever that is recorded. Errors: as for Naming::record.
using SeatRecorder =
    std::function<Task<void>(const Context&, const std::string& store, bool has_seat)>;

/// How far a leader has come.
struct LeaderProgress {
  std::uint64_t commit = 0;
  std::uint64_t full_commit = 0;  ///< the last entry with the copies that the group's mode needs
  std::uint64_t last_weak = 0;    ///< the last write in a weaker mode than the group's
  MonoTime last_shipped{};
  bool is_changing_members = false;  ///< Such an entry is being decided.
};

/// Thread safety: engine executor only.
class Roster {
 public:
  /// The parts of the leader. All outlive the roster.
  struct Parts {
    Member& primary;
    const Policy& policy;
    std::list<Feed>& feeds;
    const Voters& voters;
    const LeaderProgress& progress;
    ConditionVariable& changed;       ///< is notified of each change of these parts
    std::function<void()> on_change;  ///< of the names or the seats
    SeatRecorder set_seat;
    Naming naming;
  };

  Roster(World& world, Parts parts)
      : world_(world),
        parts_(std::move(parts)),
        named_(parts_.naming.named),
        may_be_named_(parts_.naming.named) {}

  // Both loops run until `context` is cancelled.
  [[nodiscard]] asio::awaitable<void> keep_names(Context context);
  [[nodiscard]] asio::awaitable<void> keep_seats(Context context);

  /// Returns the targets that the record names, or may name after an unanswered change.
  [[nodiscard]] const Names& may_be_named() const { return may_be_named_; }
  [[nodiscard]] const LeaderProgress& progress() const { return progress_; }
  /// Returns true if `target` should be named, and the record does not say so yet.
  [[nodiscard]] bool awaits_name(const std::string& target) const;
  /// Removes the names of the targets that lack an entry. Errors: those of `context`.
  [[nodiscard]] Task<void> name_only_complete_targets(const Context& context);
  /// Returns true if `target` lacks no acknowledged protection, and no entry that is more than
  /// `max_lag` older than the last one.
  [[nodiscard]] bool is_recent(const Peer& target, Duration max_lag) const;
  /// Promises that for `kReadLease`, every commit in the group's mode waits for `target`. Returns
  /// false instead if the target lacks a commit, or may have to be replaced quickly.
  [[nodiscard]] bool grant_lease(const Peer& target);

 private:
  [[nodiscard]] Names wanted_names() const;
  [[nodiscard]] bool should_leave(const Feed& feed) const;
  [[nodiscard]] bool may_unseat(const Feed& feed) const;
  [[nodiscard]] Task<void> change_seat(const Context& context, Feed& feed);

  World& world_;
  const Parts parts_;
  const Policy& policy_ = parts_.policy;
  std::list<Feed>& feeds_ = parts_.feeds;
  const Voters& voters_ = parts_.voters;
  const LeaderProgress& progress_ = parts_.progress;
  ConditionVariable& changed_ = parts_.changed;
  std::optional<Names> named_;  ///< absent while the record is being changed, and after an error
  Names may_be_named_;
  bool is_changing_seats_ = false;
  bool is_leaving_ = false;
};

}  // namespace godwit::log
