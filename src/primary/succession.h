#pragma once

#include <optional>

#include "base/result.h"
#include "primary/policy.h"
#include "replica/log/position.h"

// Which store begins the next epoch. All functions are pure.
//
// The successor is always the most complete log, so no epoch begins by copying. If another store is
// wanted as the primary, a switchover follows once that store has caught up.
namespace godwit::log {

/// The primary and the members, according to the log of one store.
struct RecordedRoles {
  std::string primary;
  std::optional<Names> members = {};  ///< absent if commits had no members
};

/// A store that can become the primary.
struct Candidate {
  std::string name;
  bool is_reached = false;
  bool is_paused = false;
  bool is_filling = false;
  bool is_recent = false;  ///< A running primary knows that the store's lag permits a failover.
  Position complete = {};
  Position received = {};
  std::uint64_t promised = 0;               ///< the number of an epoch
  std::optional<RecordedRoles> roles = {};  ///< in the received state
  Position furthest = {};                   ///< see LogState
  std::string node = {};                    ///< see MemberOptions
  int priority = 1;                         ///< see StoreConfig

  /// Returns true if `other` is this store, or a sibling.
  [[nodiscard]] bool is_beside(const Candidate& other) const {
    return name == other.name || (!node.empty() && node == other.node);
  }
  [[nodiscard]] bool has_log() const { return is_reached && received != Position(); }
  [[nodiscard]] bool can_vouch() const { return has_log() && !is_filling; }
};

/// Returns the number of copies that the `counted` ones among `stores` make. Siblings make one.
[[nodiscard]] std::size_t count_copies(std::span<const Candidate> stores,
                                       const std::function<bool(const Candidate&)>& is_counted);

struct Succession {
  std::string successor;
  std::string wanted;  ///< as the primary
  std::string former;  ///< the previous primary
  /// The successor has every acknowledged write, so diverged writes need no review.
  bool is_proven = false;
  Names members = {};           ///< of the first entry
  bool is_former_lost = false;  ///< The plan needs no promise from `former`.
  bool is_failover = false;
  bool is_loss = false;  ///< Writers must learn that acknowledged writes may be gone.
};

/// The last epoch that a process with this `data_dir` has begun.
struct LastEpoch {
  Epoch epoch;
  std::string primary;
};

// In all functions, `stores` has the configured primary, and then the targets by priority.

/// Plans the first epoch of a process. Errors: unavailable if an unreachable store may have writes
/// that the mode promises to keep.
[[nodiscard]] Result<Succession> plan_opening(const Policy& policy,
                                              std::span<const Candidate> stores,
                                              const std::optional<LastEpoch>& last);

/// The last known state of a failed primary.
struct LostPrimary {
  std::string name;
  Position commit = {};
  /// Absent during an uncommitted change of the members, which the primary's log may contain.
  std::optional<Names> members = {};
};

/// Plans a failover. An operator can force one, and choose the `wanted` store.
/// Errors: unavailable if no store can take over, or none without the loss of a promised write.
[[nodiscard]] Result<Succession> plan_failover(const Policy& policy,
                                               std::span<const Candidate> stores,
                                               const LostPrimary& lost, bool is_forced,
                                               const std::string& wanted = {});

/// Checks an automatic failover away from the primary of the epoch `number`. That primary serves
/// reads even without a commit, and so can show a write that only its own log has inherited.
/// Errors: unavailable if the failover could undo such a write, and would restore only the reads.
[[nodiscard]] Result<void> check_keeps_reads(const Policy& policy,
                                             std::span<const Candidate> stores,
                                             std::uint64_t number);

/// A coordinator's record of a group of several nodes.
struct Appointment {
  std::string primary;
  Names named = {};              ///< see Naming
  std::uint64_t last_epoch = 0;  ///< the number of the last epoch that may have begun
  // The next three fields describe the moves of the primary since that epoch has begun.
  bool has_moved = false;
  bool may_lack_commits = false;
  bool is_forced = false;  ///< An operator has accepted any loss.
  /// The available targets without a seat. Such targets can only acknowledge new writes.
  std::size_t newcomers = 0;
};

/// Plans the epoch of an appointed primary, after the reached stores have promised that epoch. If
/// the successor is another store, the primary passes its appointment on. REQUIRES: the primary is
/// reached. Errors: unavailable if an unreachable store may have writes that the mode promises to
/// keep, or is needed for the first commit.
[[nodiscard]] Result<Succession> plan_appointed(const Policy& policy,
                                                std::span<const Candidate> stores,
                                                const Appointment& appointment);

}  // namespace godwit::log
