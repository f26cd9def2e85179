#pragma once

#include <optional>
#include <string>
#include <vector>

#include "primary/commit/committer.h"

namespace godwit::primary {

/// Keeps uncommitted writes out of clients' sight (rules 5 and E of tests/model/README.md). A
/// failover can lose a write that too few targets hold, so a client that had read the write would
/// see the key go back in time.
///
/// A read takes its result from the store first, and then waits here. Later writes of the key do
/// not prolong the wait, so a key that is written constantly stays readable.
/// Thread safety: engine executor only.
class CommitGate {
 public:
  /// What a read found in the primary's store.
  struct Observation {
    std::uint32_t epoch = 0;              ///< the epoch in which the read began
    std::uint64_t undos = 0;              ///< UndoLog::count when the read began
    std::optional<HybridTime> time = {};  ///< the time of the version that the store returned
    bool is_absent = false;               ///< the store returned not_found
  };

  /// All arguments must outlive this object.
  CommitGate(const LocalNode& node, const PrimaryLease& lease, Committer& committer)
      : node_(node),
        lease_(lease),
        committer_(committer),
        commits_(node.group.writes().commits()) {}

  /// Returns true if reads must wait for commits. See CommitTracker::is_enabled.
  [[nodiscard]] bool is_enabled() const { return commits_.is_enabled(); }
  /// Returns true if reads of `key` must wait for commits, as those of protections always do.
  [[nodiscard]] bool covers(const std::string& key) const {
    return is_enabled() || catalog::is_protection(key);
  }

  [[nodiscard]] const UndoLog& undos() const { return committer_.undos(); }

  /// Checks that enough targets are reachable to commit a write in `mode`, unless writes may
  /// degrade. Waits a few seconds for targets that are starting or recovering.
  /// Errors: unavailable, cancelled; both with Outcome::not_applied.
  [[nodiscard]] Task<void> admit_write(const Context& context, const Member& primary,
                                       Mode mode) const;

  /// Returns why `admit_write` would make a write in the group's mode wait, if it would. The
  /// result names an unavailable target, and its time is not set.
  [[nodiscard]] std::optional<Refusal> refusal(const Member& primary) const;

  /// Waits until the state of `key` that a read has `observed` is committed. If no writer is still
  /// waiting for that commit, sends the key to the targets.
  /// Errors: catalog errors; cancelled; unavailable if the commit fails or the primary changes. All
  /// have Outcome::not_applied. Reason::key_rejected means that the read must be repeated.
  [[nodiscard]] Task<void> confirm_read(const Context& context, const Member& primary,
                                        const std::string& key, Observation observed) const;

  // The remaining calls have the errors of `confirm_read`.

  /// Waits until the current state of `key` and of its history is committed, in every mode. Changes
  /// after the position `end` need not be committed.
  [[nodiscard]] Task<void> confirm_key(const Context& context, const Member& primary,
                                       const std::string& key,
                                       catalog::FeedPosition end = catalog::kEndOfFeed) const;
  /// Like `confirm_key`, for all keys and tombstones below `prefix`. Cost: a walk over their rows.
  [[nodiscard]] Task<void> confirm_below(const Context& context, const Member& primary,
                                         const std::string& prefix) const;
  /// Waits until the writes that `page`, a page of the listing `range`, can reflect are committed.
  /// While too few targets are available, only a listing of versions waits.
  /// `undos` is UndoLog::count from before the page was read.
  [[nodiscard]] Task<void> confirm_listing(const Context& context, const Member& primary,
                                           const ListOptions& range,
                                           const std::vector<ListEntry>& page,
                                           std::uint64_t undos) const;

 private:
  [[nodiscard]] Task<void> until_committed(const Context& context, const Member& primary,
                                           const std::string& key,
                                           catalog::FeedPosition position) const;
  [[nodiscard]] Result<void> check_reachable(const Member& primary, Mode mode) const;
  [[nodiscard]] std::vector<std::string> unavailable_targets(const Member& primary,
                                                             Mode mode) const;

  const LocalNode& node_;
  const PrimaryLease& lease_;
  Committer& committer_;
  group::CommitTracker& commits_;
};

}  // namespace godwit::primary
