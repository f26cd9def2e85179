#pragma once

#include <optional>
#include <string>
#include <vector>

#include "primary/primary_lease.h"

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
    std::optional<HybridTime> time = {};  ///< the time of the version that the store returned
    bool is_absent = false;               ///< the store returned not_found
  };

  /// All arguments must outlive this object.
  CommitGate(const LocalNode& node, const PrimaryLease& lease)
      : node_(node), lease_(lease), commits_(node.group.writes().commits()) {}

  /// Returns true if reads must wait for commits. See CommitTracker::is_enabled.
  [[nodiscard]] bool is_enabled() const { return commits_.is_enabled(); }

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
  /// have Outcome::not_applied.
  [[nodiscard]] Task<void> confirm_read(const Context& context, const Member& primary,
                                        const std::string& key, Observation observed) const;

 private:
  [[nodiscard]] Task<void> until_committed(const Context& context, const Member& primary,
                                           const std::string& key,
                                           catalog::FeedPosition position) const;
  [[nodiscard]] Result<void> check_reachable(const Member& primary, Mode mode) const;
  [[nodiscard]] std::vector<std::string> unavailable_of(const group::Voters& voters) const;

  const LocalNode& node_;
  const PrimaryLease& lease_;
  group::CommitTracker& commits_;
};

}  // namespace godwit::primary
