#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>

#include "world/world.h"

namespace godwit {

/// The time that the first attempt at a small forwarded write gets to arrive and lock its key.
inline constexpr Duration kTimeToLock = std::chrono::seconds(3);

/// The promise of a request's sender to report no failure before a deadline. The request's writes
/// must start before that deadline, so a failed write never replaces its client's next write. A
/// node that passes the request on issues a permit that ends no later than its own.
///
/// The sender extends the permit while it awaits the response, when a subclass asks
/// (http/permits.h).
/// Thread-safe, provided that all calls of `extend` are on one thread.
class WritePermit {
 public:
  static constexpr std::uint32_t kAnyEpoch = 0;

  explicit WritePermit(MonoTime deadline, std::uint32_t epoch = kAnyEpoch)
      : deadline_(deadline), epoch_(epoch) {}
  WritePermit(WritePermit&&) = delete;
  virtual ~WritePermit() = default;

  /// Returns the deadline on this node's clock.
  [[nodiscard]] MonoTime deadline() const { return deadline_; }
  /// Returns true if writes may start in `epoch`.
  [[nodiscard]] bool covers(std::uint32_t epoch) const {
    return epoch_ == kAnyEpoch || epoch_ == epoch;
  }
  /// Records an extension. Neither the deadline nor the epoch ever decreases.
  void extend(MonoTime until, std::uint32_t epoch = kAnyEpoch) {
    deadline_ = std::max(deadline(), until);
    epoch_ = std::max(epoch_.load(), epoch);
  }

  /// Returns true if less than `needed` remains, and the sender extends the permit on request.
  [[nodiscard]] virtual bool needs_extension(Duration /*needed*/) const { return false; }
  /// Asks the sender for more time until `needs_extension` is false.
  /// Errors: unavailable if the sender has given up or is unreachable.
  [[nodiscard]] virtual Task<void> ensure(Duration /*needed*/) { co_return Result<void>(); }

 private:
  std::atomic<MonoTime> deadline_;
  std::atomic<std::uint32_t> epoch_;
};

}  // namespace godwit
