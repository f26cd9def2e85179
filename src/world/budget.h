#pragma once

#include <memory>
#include <string>
#include <utility>

#include "base/bytes.h"
#include "world/condition.h"

namespace godwit {

/// Maximum time that a request waits for a shared resource, such as buffer memory or a connection.
inline constexpr Duration kMaxAdmissionWait = std::chrono::seconds(10);

/// Returns the retryable `throttled` error for a call that waited too long for a resource.
[[nodiscard]] inline std::unexpected<Error> too_busy(std::string why) {
  return fail(Error(Code::throttled, std::move(why))
                  .with(Retry::later)
                  .with_retry_after(std::chrono::seconds(1)));
}

/// Limits a resource that transfers share, such as memory or connections.
/// Use only on the event loop thread.
class Budget {
 public:
  /// A reservation, released on destruction.
  class Share {
   public:
    Share(Budget& budget, Bytes size) : budget_(budget), size_(size) {}
    Share(Share&&) = delete;
    ~Share() {
      budget_.used_ -= size_;
      budget_.released_.notify_all();
    }

   private:
    Budget& budget_;
    Bytes size_;
  };

  /// Reserves `size` units, or returns null if total use would exceed `limit`. Always succeeds when
  /// nothing is reserved.
  [[nodiscard]] std::unique_ptr<Share> take_now(Bytes size, Bytes limit) {
    if (used_ > 0 && used_ + size > limit) return nullptr;
    used_ += size;
    return std::make_unique<Share>(*this, size);
  }
  /// Like `take_now`, but waits for capacity. Not FIFO: smaller requests may overtake larger ones.
  /// Errors: throttled after `kMaxAdmissionWait`.
  [[nodiscard]] Task<std::unique_ptr<Share>> take(World& world, Bytes size, Bytes limit) {
    const Context context = Context(world).with_timeout(kMaxAdmissionWait);
    while (true) {
      if (auto share = take_now(size, limit)) co_return share;
      const Result<void> woken = co_await released_.wait(context);
      if (!woken) co_return too_busy("too many bodies are in flight");
    }
  }

 private:
  Bytes used_ = 0;
  ConditionVariable released_;
};

}  // namespace godwit
