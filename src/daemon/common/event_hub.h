#pragma once

#include <deque>
#include <memory>
#include <set>
#include <string>

#include "daemon/common/json.h"
#include "godwit/events.h"
#include "world/condition.h"

namespace godwit::daemon {

/// Whether to include the per-write `write_replicated` events.
enum class Writes : std::uint8_t { all, none };

/// Selects the events for a subscriber.
struct EventFilter {
  std::string group;  ///< empty: all groups
  Writes writes = Writes::all;
};

/// The queue of undelivered events for one subscriber.
class Subscription {
 public:
  /// Maximum queue length. The oldest events are dropped first.
  static constexpr std::size_t kMaxQueuedEvents = 1000;

  explicit Subscription(EventFilter filter) : filter_(std::move(filter)) {}
  /// Queues the event if it passes the filter.
  void push(const std::string& group, const Event& event);
  /// Removes and returns the queued events, oldest first, each with a `group` field. Never blocks.
  [[nodiscard]] std::deque<Json> take();
  /// Waits until an event is queued, `timeout` has elapsed, or `stop` is cancelled.
  [[nodiscard]] asio::awaitable<void> wait(World& world, Duration timeout, CancelToken stop);

 private:
  EventFilter filter_;
  std::deque<Json> queue_;
  ConditionVariable event_queued_;
};

/// Formats events as server-sent events.
[[nodiscard]] std::string format_server_sent_events(const std::deque<Json>& events);

/// Distributes the events of all groups to subscribers.
/// Use only on the main event loop, except for `publish`.
class EventHub : public std::enable_shared_from_this<EventHub> {
 public:
  explicit EventHub(World& world) : world_(world) {}
  /// Publishes an event without blocking. Thread-safe.
  void publish(const std::string& group, const Event& event);
  /// Returns a new subscription, which receives events until it is destroyed.
  [[nodiscard]] std::shared_ptr<Subscription> subscribe(EventFilter filter);

 private:
  World& world_;
  std::set<std::weak_ptr<Subscription>, std::owner_less<>> subscriptions_;
};

}  // namespace godwit::daemon
