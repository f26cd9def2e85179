#pragma once

#include <optional>

#include "base/result.h"
#include "log/position.h"
#include "log/primary/policy.h"

// Which store begins the next epoch, in a process that serves all stores. All functions are pure.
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

  [[nodiscard]] bool has_log() const { return is_reached && received != Position(); }
};

struct Succession {
  std::string successor;
  std::string wanted;  ///< as the primary
  std::string former;  ///< the previous primary
  /// The successor has every acknowledged write, so diverged writes need no review.
  bool is_proven = false;
  Names members = {};           ///< of the first entry
  bool is_former_lost = false;  ///< The plan needs no promise from `former`.
};

/// The last epoch that a process with this `data_dir` has begun.
struct LastEpoch {
  Epoch epoch;
  std::string primary;
};

// In both functions, `stores` has the configured primary, and then the targets by priority.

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

}  // namespace godwit::log
