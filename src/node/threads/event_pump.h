#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>

#include "base/result.h"
#include "godwit/events.h"
#include "godwit/log.h"
#include "world/real/real_thread.h"

namespace godwit::node {

/// Runs event handlers on a dedicated thread, one event at a time. The thread starts when the first
/// handler is added. Thread safety: all methods are thread-safe.
class EventPump {
 public:
  /// Maximum number of queued events. Beyond this, the oldest are dropped.
  static constexpr std::size_t kMaxQueued = 10'000;

  /// `log` must outlive this object.
  explicit EventPump(LogSink& log) : log_(log) {}
  EventPump(EventPump&&) = delete;
  ~EventPump();

  /// Registers a handler and returns its ID. Errors: precondition_failed after `stop`.
  [[nodiscard]] Result<std::uint64_t> add(EventHandler handler);
  /// Unregisters a handler and waits for a running invocation, unless called from a handler.
  void remove(std::uint64_t handler);
  /// Queues an event without waiting for the handlers.
  void push(const Event& event);
  /// Stops after the current event and drops the queued events.
  void stop();

  [[nodiscard]] std::uint64_t errors() const { return errors_; }
  [[nodiscard]] std::uint64_t dropped() const { return dropped_; }

 private:
  void run();
  void handle(const Event& event, std::unique_lock<std::mutex>& lock);
  void call(const EventHandler& handler, const Event& event);

  LogSink& log_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Event> queue_;
  std::map<std::uint64_t, std::shared_ptr<EventHandler>> handlers_;
  std::uint64_t last_id_ = 0;
  std::uint64_t running_ = 0;  // the ID of the running handler
  bool stopped_ = false;
  std::atomic<std::uint64_t> errors_ = 0;
  std::atomic<std::uint64_t> dropped_ = 0;
  RealThread thread_;
};

}  // namespace godwit::node
