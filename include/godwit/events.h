#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "godwit/units.h"

namespace godwit {

/// The kinds of event that a group reports.
enum class EventType : std::uint8_t {
  target_healthy,      ///< a target became reachable, for the first time or again
  target_degraded,     ///< a request to a healthy target failed
  target_unhealthy,    ///< a target is unreachable; its writes are queued
  lag_exceeded,        ///< a target's lag rose above `AlertLimits::lag`
  queue_exceeded,      ///< a target's backlog rose above `AlertLimits::queue`
  write_replicated,    ///< a write or delete was applied at a target
  write_failed,        ///< a write could not be applied at `target`; see `message`
  insufficient_acks,   ///< too few targets acknowledged a write in time; the write is kept
  conflict_detected,   ///< a version at `target` lost a conflict and is kept for review
  sync_started,        ///< a requested full sync of `target` with the primary began
  sync_completed,      ///< the full sync of `target` ended; `failed` is set if it was aborted
  removals_undone,     ///< objects deleted externally at `target` were restored
  removals_held,       ///< too many external deletes at `target`; the rest await review
  primary_healthy,     ///< the primary, `target`, is reachable again
  primary_unhealthy,   ///< the primary is unreachable, or is not the store that the group used
  failover_triggered,  ///< a failover has replaced the primary `target`
  failover_failed,     ///< no target could be promoted; see `message`
  primary_moved,       ///< `target` is the new primary; `message` lists writes that it lacks
  taken_over,          ///< another process now serves the store `target`
  problem_began,       ///< only in the daemon: `godwit status` has begun to report `problem`
  problem_ended,       ///< only in the daemon: `godwit status` no longer reports `problem`
  failover_command     ///< a command of FailoverConfig has ended; see `failed` and `message`
};

/// Returns the name used in logs and JSON, such as "target_healthy".
[[nodiscard]] std::string_view to_string(EventType type);

/// One event in the life of a group.
struct Event {
  std::uint64_t number = 0;  ///< sequence number within the group; increases across restarts
  EventType type = EventType::target_healthy;
  WallTime at{};
  std::string target;        ///< the store concerned (a target or the primary), or empty
  std::string key;           ///< the key concerned, or empty
  std::string message;       ///< human-readable details
  bool failed = false;       ///< only for `sync_completed` and `failover_command`
  std::string problem = {};  ///< only for `problem_began` and `problem_ended`: the kind
};

/// See ReplicatedStore::on_event.
using EventHandler = std::function<void(const Event&)>;

/// Serializes the event as a single-line JSON object.
[[nodiscard]] std::string to_json(const Event& event);

}  // namespace godwit
