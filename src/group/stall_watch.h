#pragma once

#include <cstddef>

#include "world/world.h"

namespace godwit::group {

/// Measures how long client calls of one kind have gone without any response. Probes cannot show
/// that: a store, or a link that drops large packets, can serve probes and hang on real objects.
/// Thread safety: engine executor only.
class StallWatch {
 public:
  explicit StallWatch(World& world) : world_(world) {}

  /// Records the start of a call. Every call must end with `end`.
  void begin() {
    // A client that times out and calls again continues the stall.
    const bool continues = pending_ > 0 || world_.mono_now() < carried_until_;
    if (!continues) since_ = world_.mono_now();
    ++pending_;
  }
  template <class T>
  void end(const Result<T>& result) {
    GODWIT_ASSERT(pending_ > 0);
    --pending_;
    const bool is_unanswered = !result && (result.error().code() == Code::timed_out ||
                                           result.error().code() == Code::cancelled);
    if (!is_unanswered) since_ = world_.mono_now();
    carried_until_ = is_unanswered ? world_.mono_now() + std::chrono::seconds(1) : MonoTime::min();
  }

  /// Returns the length of the current stall, which is zero if no call is pending.
  [[nodiscard]] Duration stall() const {
    return pending_ == 0 ? Duration::zero() : world_.mono_now() - since_;
  }

 private:
  World& world_;
  std::size_t pending_ = 0;
  MonoTime since_{};
  MonoTime carried_until_ = MonoTime::min();
};

}  // namespace godwit::group
