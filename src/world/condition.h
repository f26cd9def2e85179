#pragma once

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "world/context.h"

namespace godwit {

/// A condition variable for coroutines. A wait also ends when the caller's `Context` is cancelled
/// or reaches its deadline, unlike a wait on a `Signal`.
/// Thread safety: event loop thread only.
class ConditionVariable {
 public:
  /// Wakes all waiters, which run later, not inside this call. Costs nothing without waiters.
  void notify_all() {
    if (auto waiters = std::exchange(notified_, std::nullopt)) waiters->cancel();
  }

  /// Waits for the next `notify_all`, but not beyond `latest`. Pass `latest` when the passage of
  /// time can also change the awaited state. Errors: cancelled or timed_out if `context` has ended.
  [[nodiscard]] Task<void> wait(const Context& context, MonoTime latest = kNoDeadline) {
    if (!notified_) notified_.emplace();
    const CancelScope either(context, notified_->token());
    // `notify_all` wakes this task by cancelling the sleep, so the sleep's error is meaningless.
    std::ignore = co_await context.world().sleep_until(std::min(context.deadline(), latest),
                                                       either.context().cancel());
    co_return context.check();
  }

  /// Waits until `is_met` returns true. Tests `is_met` first, and again after each `notify_all`.
  /// Errors: cancelled or timed_out if `context` ends while `is_met` returns false.
  template <class Predicate>
  [[nodiscard]] Task<void> wait_until(const Context& context, Predicate is_met) {
    while (!is_met()) {
      Result<void> woken = co_await wait(context);
      if (!woken && !is_met()) co_return woken;
    }
    co_return Result<void>();
  }

 private:
  std::optional<CancelSource> notified_;  ///< created by the first waiter
};

}  // namespace godwit
