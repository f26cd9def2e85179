#pragma once

#include <deque>
#include <memory>
#include <set>
#include <string>

#include "godwit/events.h"
#include "service/json.h"
#include "world/world.h"

namespace godwit::service {

/// Whether the arrival of each write is reported.
enum class Writes : std::uint8_t { each, none };

/// What a listener wants.
struct EventFilter {
  std::string group;  ///< empty: of all
  Writes writes = Writes::each;
};

/// Events that one listener has not taken yet.
class Subscription {
 public:
  /// Beyond, the oldest are dropped.
  static constexpr std::size_t kMostWaiting = 1000;

  explicit Subscription(EventFilter filter) : filter_(std::move(filter)) {}
  void push(const std::string& group, const Event& event);
  /// What waits, oldest first; each has the name of its `group` too. Never waits itself.
  [[nodiscard]] std::deque<Json> take();
  /// Returns when something waits, at the latest after `most`, or when `stop` is cancelled.
  [[nodiscard]] asio::awaitable<void> wait(World& world, Duration most, CancelToken stop);

 private:
  EventFilter filter_;
  std::deque<Json> waiting_;
  CancelSource* wake_ = nullptr;
};

/// As server-sent ones.
[[nodiscard]] std::string server_sent(const std::deque<Json>& events);

/// Passes the events of groups on to whoever listens.
/// Concurrency: the World's executor, but for `tell`.
class EventHub : public std::enable_shared_from_this<EventHub> {
 public:
  explicit EventHub(World& world) : world_(world) {}
  /// From any thread; returns at once.
  void tell(const std::string& group, const Event& event);
  /// Until it is destroyed.
  [[nodiscard]] std::shared_ptr<Subscription> subscribe(EventFilter filter);

 private:
  World& world_;
  std::set<std::weak_ptr<Subscription>, std::owner_less<>> listeners_;
};

}  // namespace godwit::service
