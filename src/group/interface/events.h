#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "godwit/events.h"
#include "world/world.h"

namespace godwit {

/// A group's event log: keeps recent events and passes new events to subscribers.
/// Thread safety: engine executor only.
class Events {
 public:
  /// Maximum number of events kept in each of three categories: replicated writes, other per-key
  /// events, and group-wide events. Separate limits keep frequent events from evicting rare events.
  static constexpr std::size_t kMaxEvents = 1000;

  explicit Events(World& world) : world_(world) {}

  /// Assigns a number and a time to the event, stores it, and calls the handlers synchronously.
  /// Handlers must be fast and must not throw.
  void emit(Event event);
  /// Returns the kept events whose numbers exceed `after`, oldest first.
  [[nodiscard]] std::vector<Event> recent(std::uint64_t after = 0) const;
  /// Registers a handler and returns an ID for `unsubscribe`, which a handler may call.
  std::uint64_t subscribe(EventHandler handler);
  void unsubscribe(std::uint64_t id) { handlers_.erase(id); }

 private:
  World& world_;
  std::array<std::deque<Event>, 3> history_;
  std::map<std::uint64_t, std::shared_ptr<EventHandler>> handlers_;
  std::uint64_t last_number_ = 0;
  std::uint64_t last_handler_ = 0;
};

}  // namespace godwit
