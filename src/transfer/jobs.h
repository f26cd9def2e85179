#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "store/object.h"
#include "transfer/options.h"
#include "transfer/slots.h"
#include "world/context.h"

namespace godwit::transfer {

/// One object to compare or copy.
struct Job {
  ListEntry source;
  /// The target's listing entry, set if the objects must be compared first.
  std::unique_ptr<ListEntry> target;
  bool replaces = false;     ///< the target already has this key
  std::uint64_t number = 0;  ///< arrival order
  std::size_t tries = 0;
};

/// The handler that executes jobs.
class Work {
 public:
  virtual ~Work() = default;
  /// Processes one job and returns the number of bytes transferred.
  [[nodiscard]] virtual Task<Bytes> run(const Job& job) = 0;
  /// A failed attempt is reported to `retrying` if a retry follows, otherwise to `gave_up`.
  virtual void retrying(const Job& job, const Error& error) = 0;
  virtual void gave_up(const Job& job, const Error& error) = 0;
};

/// A bounded priority queue that runs copy and compare jobs within a concurrency limit (`Slots`).
///
/// A job with a transient failure is requeued after a jittered exponential backoff, during which it
/// holds no slot. Use only on the event loop thread.
class Jobs {
 public:
  /// Queue length at which `wait_for_capacity` blocks producers.
  static constexpr std::size_t kQueueLength = 10'000;

  Jobs(const Context& context, const TransferOptions& options, Slots& slots, Work& work);
  Jobs(Jobs&&) = delete;

  /// Queues a job without waiting. Call `wait_for_capacity` between batches.
  void push(Job job);
  /// Waits until the queue is below `kQueueLength`.
  [[nodiscard]] asio::awaitable<void> wait_for_capacity();
  /// Waits for all jobs or, after a cancellation, for the jobs that have started.
  [[nodiscard]] asio::awaitable<void> join();
  /// Returns true if jobs were dropped because of cancellation or a timeout.
  [[nodiscard]] bool dropped() const { return dropped_; }

 private:
  struct RunsAfter {
    Order order;
    bool operator()(const Job& a, const Job& b) const;
  };

  void start_queued();
  asio::awaitable<void> run(Job job);
  asio::awaitable<void> requeue_after(Job job, Duration pause);
  [[nodiscard]] Job pop();
  [[nodiscard]] Duration pause_before_retry(std::size_t tries, const Error& error) const;

  const Context& context_;
  Slots& slots_;
  Work& work_;
  std::size_t attempts_;
  RunsAfter runs_after_;
  std::vector<Job> heap_;
  std::uint64_t arrived_ = 0;
  bool dropped_ = false;
  Signal has_capacity_;
  TaskGroup running_;
};

}  // namespace godwit::transfer
