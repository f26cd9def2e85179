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

/// How rare events of its kind are.
enum class EventRank : std::uint8_t {
  arrival,  ///< one comes for each write
  key,      ///< about a single key: a conflict, a write that failed
  group     ///< all others: who is away, who is primary
};
[[nodiscard]] EventRank rank_of(const Event& event);

/// What happens to a group, kept for a while and told to whoever listens.
/// Concurrency: engine executor.
class Events {
 public:
  /// Kept of each rank: what happens to single writes pushes out no news of the group.
  static constexpr std::size_t kMost = 1000;

  explicit Events(World& world) : world_(world) {}

  /// Numbers the event, dates it and keeps it; calls the handlers, who must be quick. What they
  /// throw is counted.
  void emit(Event event);
  [[nodiscard]] std::vector<Event> recent() const;
  /// Returns its name for `unsubscribe`, which may be called from within a handler.
  std::uint64_t subscribe(EventHandler handler);
  void unsubscribe(std::uint64_t handler) { handlers_.erase(handler); }
  [[nodiscard]] std::uint64_t handler_errors() const { return errors_; }

 private:
  World& world_;
  std::array<std::deque<Event>, 3> kept_;  ///< by rank
  std::map<std::uint64_t, std::shared_ptr<EventHandler>> handlers_;
  std::uint64_t last_ = 0;
  std::uint64_t last_handler_ = 0;
  std::uint64_t errors_ = 0;
};

}  // namespace godwit
