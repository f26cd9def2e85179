#pragma once

#include <algorithm>

#include <memory>
#include <string>
#include <string_view>

#include "world/cancel.h"
#include "world/world.h"
#include "world/write_permit.h"

namespace godwit {

class Trace;
class Tracer;

/// Limits the total retries of all requests in a run, so that an outage does not multiply the load.
/// Each successful request adds a fraction of a retry to the budget, and each retry spends one.
class RetryBudget {
 public:
  static constexpr double kLargest = 500;
  static constexpr double kEarnedPerSuccess = 0.1;

  /// `largest` is the initial and maximum balance. Use 0 for callers that do their own retries.
  explicit RetryBudget(double largest = kLargest) : largest_(largest), left_(largest) {}

  /// Consumes one retry. Returns false if the budget is exhausted.
  [[nodiscard]] bool spend() {
    if (left_ < 1) return false;
    left_ -= 1;
    return true;
  }
  void earn() { left_ = std::min(left_ + kEarnedPerSuccess, largest_); }
  [[nodiscard]] double left() const { return left_; }

 private:
  double largest_;
  double left_;
};

/// The state passed down with every operation: deadline, cancellation token, retry budget and the
/// request's trace. The `with_` methods return modified copies. A copy's deadline is never later
/// than the original's.
class Context {
 public:
  explicit Context(World& world) : world_(&world) {}

  [[nodiscard]] World& world() const { return *world_; }
  [[nodiscard]] MonoTime deadline() const { return deadline_; }
  [[nodiscard]] const CancelToken& cancel() const { return cancel_; }
  [[nodiscard]] RetryBudget* retry_budget() const { return retry_budget_.get(); }
  /// Returns null unless another process has forwarded the request.
  [[nodiscard]] WritePermit* permit() const { return permit_.get(); }
  /// Returns the log ID of the client request or background task, such as "job-7", or "" if unset.
  [[nodiscard]] std::string_view request_id() const;
  /// Returns the object that has the request's ID and collects its stages (trace.h), or null.
  [[nodiscard]] const std::shared_ptr<Trace>& trace() const { return trace_; }

  [[nodiscard]] Context with_deadline(MonoTime deadline) const;
  [[nodiscard]] Context with_timeout(Duration timeout) const;
  [[nodiscard]] Context with_cancel(CancelToken cancel) const;
  [[nodiscard]] Context with_retry_budget(std::shared_ptr<RetryBudget> budget) const;
  [[nodiscard]] Context with_permit(std::shared_ptr<WritePermit> permit) const;
  /// Returns a copy that belongs to `trace`. A null `trace` keeps the current one.
  [[nodiscard]] Context with_trace(std::shared_ptr<Trace> trace) const;
  /// Returns a copy with the request ID `id`, which collects no stages. An empty `id`, or the
  /// current ID, keeps the current trace.
  [[nodiscard]] Context with_request_id(std::string id) const;

  /// Fails with cancelled or timed_out if the operation should stop.
  [[nodiscard]] Result<void> check() const;
  /// Sleeps for `duration`. Fails early with cancelled, or timed_out if the deadline comes first.
  [[nodiscard]] Task<void> sleep(Duration duration) const;

 private:
  World* world_;
  MonoTime deadline_ = kNoDeadline;
  CancelToken cancel_;
  std::shared_ptr<RetryBudget> retry_budget_;
  std::shared_ptr<Trace> trace_;
  std::shared_ptr<WritePermit> permit_;
};

/// Returns the time until the clock reaches the next multiple of `interval`. Periodic tasks use
/// this to wake together, so that an idle process wakes rarely and the tasks share warm caches.
[[nodiscard]] Duration until_next(World& world, Duration interval);

/// Provides a context that is cancelled when either `context` or `other` is. Not movable.
class CancelScope {
 public:
  CancelScope(const Context& context, const CancelToken& other)
      : either_(context.cancel()),
        registration_(other.on_cancel([this] { either_.cancel(); })),
        context_(context.with_cancel(either_.token())) {}
  CancelScope(CancelScope&&) = delete;

  [[nodiscard]] const Context& context() const { return context_; }

 private:
  CancelSource either_;
  CancelRegistration registration_;
  Context context_;
};

}  // namespace godwit
