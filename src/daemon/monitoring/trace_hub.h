#pragma once

#include <atomic>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "config/config.h"
#include "world/condition.h"
#include "world/tracer.h"

namespace godwit::daemon {

/// Carries requests from the threads that serve them to one reader on the main event loop. A full
/// queue drops new requests, so a slow reader never delays a request. Create with `make_shared`.
class TraceQueue : public std::enable_shared_from_this<TraceQueue> {
 public:
  static constexpr std::size_t kCapacity = 2048;

  explicit TraceQueue(World& world) : world_(world) {}

  /// Thread-safe.
  void push(const RequestTrace& request);
  /// Waits until `count` requests are queued. Errors: cancelled or timed_out if `context` ends.
  [[nodiscard]] Task<void> wait_for(const Context& context, std::size_t count);
  /// Removes and returns up to `limit` of the oldest requests.
  [[nodiscard]] std::vector<RequestTrace> take(std::size_t limit);
  /// Returns the total number of requests that have found the queue full.
  [[nodiscard]] std::uint64_t dropped() const { return dropped_; }

 private:
  World& world_;
  std::mutex mutex_;
  std::deque<RequestTrace> requests_;
  std::size_t awaited_ = 0;  ///< the length at which `push` wakes the reader
  std::atomic<std::uint64_t> dropped_ = 0;
  ConditionVariable grown_;
};

/// Selects the requests that `godwit trace` shows.
struct TraceFilter {
  // If either is set, a request must be slow or have an error, respectively.
  bool slow = false;
  bool failed = false;
  Duration slower_than{};
  std::string prefix = {};  ///< of BUCKET/KEY, or of the key of a request without a bucket

  [[nodiscard]] bool matches(const RequestTrace& request) const;
};

/// Receives the requests of all groups and gateways of a daemon, and queues them for the exporter
/// and for watchers. Use only on the main event loop, except for the methods of TraceListener.
class TraceHub final : public TraceListener {
 public:
  static constexpr std::size_t kMaxWatchers = 16;

  TraceHub(World& world, const config::TraceConfig& config);

  void configure(const config::TraceConfig& config);
  [[nodiscard]] TracePolicy policy() const override;
  void receive(const RequestTrace& request) override;

  /// Returns the requests that have a span ID.
  [[nodiscard]] TraceQueue& exported() const { return *exported_; }
  /// Returns a queue that receives the matching requests until `unwatch`.
  /// Errors: limit_exceeded beyond `kMaxWatchers`.
  [[nodiscard]] Result<std::shared_ptr<TraceQueue>> watch(TraceFilter filter);
  void unwatch(const std::shared_ptr<TraceQueue>& queue);

 private:
  struct Watcher {
    TraceFilter filter;
    std::shared_ptr<TraceQueue> queue;
  };

  World& world_;
  const std::shared_ptr<TraceQueue> exported_ = std::make_shared<TraceQueue>(world_);
  std::atomic<Duration> slow_request_;
  std::atomic<bool> exports_;
  std::atomic<std::size_t> sample_one_in_;
  std::atomic<bool> is_watched_ = false;
  std::mutex mutex_;  ///< guards `watchers_`
  std::vector<Watcher> watchers_;
};

}  // namespace godwit::daemon
