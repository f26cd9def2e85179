#pragma once

#include <cstddef>
#include <cstdint>
#include <list>

#include "world/context.h"

namespace godwit {

/// Whether a caller may be refused when a queue is overloaded.
enum class OnOverload : std::uint8_t { wait, shed };

/// Limits the number of concurrent callers, and admits waiting callers in FIFO order.
/// Thread safety: event loop thread only.
class AdmissionQueue {
 public:
  /// The queue is overloaded for a caller that has waited for `kMaxDelay` and still has at least
  /// `kMinOverload` callers ahead. A few callers of a slow resource are therefore never refused.
  static constexpr Duration kMaxDelay = std::chrono::milliseconds(1500);
  static constexpr std::size_t kMinOverload = 128;

  explicit AdmissionQueue(std::size_t limit) : limit_(limit) {}
  AdmissionQueue(AdmissionQueue&&) = delete;

  /// Waits for a slot, which the caller must return with `leave`. A free slot is granted even if
  /// `context` has ended. Errors: cancelled; timed_out; throttled with `OnOverload::shed`.
  [[nodiscard]] Task<void> enter(const Context& context, OnOverload overload = OnOverload::wait);
  void leave();
  /// Changes the limit (at least 1). Admitted callers keep their slots.
  void set_limit(std::size_t limit);
  [[nodiscard]] std::size_t limit() const { return limit_; }
  [[nodiscard]] std::size_t admitted() const { return admitted_; }

 private:
  void admit_waiters();
  [[nodiscard]] bool is_overloaded_for(const CancelSource& waiter) const;

  std::size_t limit_;
  std::size_t admitted_ = 0;
  std::list<CancelSource*> waiters_;  ///< cancelling a source admits its waiter
};

}  // namespace godwit
