#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "godwit/units.h"

namespace godwit {

/// What can happen to a group.
enum class EventType : std::uint8_t {
  target_healthy,      ///< a target answers, for the first time or again
  target_degraded,     ///< a target failed once
  target_unhealthy,    ///< a target does not answer: its writes wait
  lag_exceeded,        ///< a target lags more than `lag_alert`, and did not before
  queue_exceeded,      ///< more waits for a target than `queue_alert`, and did not before
  write_replicated,    ///< a write, or a removal, has arrived at a target
  write_failed,        ///< `target` has not taken a write; `message` says why
  insufficient_acks,   ///< too few targets acknowledged a write in time; it stays
  conflict_detected,   ///< a version at `target` has lost a conflict, and is kept for review
  sync_started,        ///< somebody has asked for a sync of `target`
  sync_completed,      ///< that has ended; `failed` says that it has broken off
  removals_undone,     ///< what others removed at `target` was put back
  removals_held,       ///< others removed too much at `target`: the rest waits for a person
  primary_healthy,     ///< the primary, `target`, answers again
  primary_unhealthy,   ///< it does not answer, or its identity does not match
  failover_triggered,  ///< another primary is wanted, since this one does not answer
  failover_failed,     ///< none takes its place; `message` says why
  primary_moved,       ///< `target` is the primary now; `message` names writes that it lacks
  taken_over           ///< another process serves the store `target` now
};

/// The name used in logs and JSON: "target_healthy".
[[nodiscard]] std::string_view to_string(EventType type);

/// Something that happened, for people and programs.
struct Event {
  std::uint64_t number = 0;  ///< grows from one event of the group to the next, over restarts too
  EventType type = EventType::target_healthy;
  WallTime at{};
  std::string target;   ///< or the primary; "" where it is about none
  std::string key;      ///< "" where it is about none
  std::string message;  ///< what else there is to say
  bool failed = false;  ///< only of `sync_completed`
};

/// See ReplicatedStore::on_event.
using EventHandler = std::function<void(const Event&)>;

/// One JSON object in one line.
[[nodiscard]] std::string to_json(const Event& event);

}  // namespace godwit
