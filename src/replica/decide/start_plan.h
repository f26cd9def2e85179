#pragma once

#include <algorithm>
#include <cstdint>
#include <span>

#include "replica/log/position.h"

// How a single process with an empty disk continues from the reachable logs.
//
// Such a process has no coordinator, so the stores themselves order the epochs, as in Viewstamped
// Replication. The process first records its epoch's number in the seal of every reachable
// store. Only then does the process rank the logs, which no earlier process can extend any more.
namespace godwit::log {

/// The state of a store's log.
struct LogSummary {
  Position complete;           ///< The store has the bodies of every bucket up to this position.
  std::uint64_t promised = 0;  ///< the highest epoch number in the store's seals
};

struct StartPlan {
  std::size_t successor = 0;  ///< the log with every commit
  std::uint64_t epoch = 0;    ///< the number of the next epoch
  /// The successor's complete position is committed, so reads need no new epoch.
  bool is_committed = false;
};

/// Chooses the log to continue from. `quorum` is the number of stores in a commit.
/// REQUIRES: every set of stores that can commit has a member among `logs`.
[[nodiscard]] constexpr StartPlan plan_start(std::span<const LogSummary> logs, std::size_t quorum) {
  const auto best = std::ranges::max_element(logs, {}, &LogSummary::complete);
  const std::uint64_t promised = std::ranges::max(logs, {}, &LogSummary::promised).promised;
  const auto holders = std::ranges::count(logs, best->complete, &LogSummary::complete);
  // After a later promise, an unreachable store may have an epoch that omits this position.
  const bool is_latest = promised == best->complete.epoch.number;
  return {.successor = static_cast<std::size_t>(best - logs.begin()),
          .epoch = promised + 1,
          .is_committed = is_latest && static_cast<std::size_t>(holders) >= quorum};
}

}  // namespace godwit::log
