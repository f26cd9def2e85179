#pragma once

#include <cstddef>
#include <functional>

#include "world/condition.h"

namespace godwit {

/// Lets a receiver of unknown capacity, such as a webhook, set the pace of the requests to it.
///
/// A receiver still works on a request that has timed out, so repetitions can keep it busy forever.
/// Sending therefore starts with one request at a time, adds requests while the responses stay
/// quick, and after a timeout returns to one request and waits twice as long.
/// Thread safety: event loop thread only.
class ReceiverPace {
 public:
  static constexpr Duration kMinTimeout = std::chrono::seconds(10);
  static constexpr Duration kMaxTimeout = std::chrono::seconds(80);

  using Request = std::function<Task<void>(const Context&)>;
  /// Waits for room, and awaits `request` with the current timeout. Errors: those of `request` and
  /// of `context`.
  [[nodiscard]] Task<void> send(const Context& context, const Request& request);

 private:
  void adapt_limit(Duration elapsed);
  void require_timeout(Duration wanted, MonoTime now);

  std::size_t limit_ = 1;
  std::size_t in_flight_ = 0;
  std::size_t waiting_ = 0;
  Duration unloaded_{};  ///< the duration of the last request that started alone
  Duration timeout_ = kMinTimeout;
  MonoTime timeout_needed_at_{};  ///< when a request last needed more than `kMinTimeout`
  ConditionVariable ended_;
};

}  // namespace godwit
