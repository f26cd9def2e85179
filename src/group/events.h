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

/// Event classes by frequency. Each class has its own history.
enum class EventRank : std::uint8_t {
  arrival,  ///< `write_replicated`: one event per write
  key,      ///< concerns a single key, such as a conflict or a failed write
  group     ///< all other events, such as changes of health or of the primary
};
[[nodiscard]] EventRank rank_of(const Event& event);

/// A group's event log: keeps recent events and passes new events to subscribers.
/// Thread safety: engine executor only.
class Events {
 public:
  /// Events kept per rank, so that frequent per-write events cannot evict events about the group.
  static constexpr std::size_t kMaxEvents = 1000;

  explicit Events(World& world) : world_(world) {}

  /// Assigns a number and a time to the event, stores it, and calls the handlers synchronously.
  /// Handlers must be fast. Their exceptions are counted.
  void emit(Event event);
  [[nodiscard]] std::vector<Event> recent() const;
  /// Registers a handler and returns an ID for `unsubscribe`, which a handler may call.
  std::uint64_t subscribe(EventHandler handler);
  void unsubscribe(std::uint64_t id) { handlers_.erase(id); }
  [[nodiscard]] std::uint64_t handler_errors() const { return errors_; }

 private:
  World& world_;
  std::array<std::deque<Event>, 3> history_;  ///< indexed by rank
  std::map<std::uint64_t, std::shared_ptr<EventHandler>> handlers_;
  std::uint64_t last_number_ = 0;
  std::uint64_t last_handler_ = 0;
  std::uint64_t errors_ = 0;
};

}  // namespace godwit
