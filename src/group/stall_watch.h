#pragma once

#include <cstddef>
#include <utility>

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
    if (!result) record_failure(result.error());
    const bool is_unanswered = !result && (result.error().code() == Code::timed_out ||
                                           result.error().code() == Code::cancelled);
    if (!is_unanswered) since_ = world_.mono_now();
    carried_until_ = is_unanswered ? world_.mono_now() + std::chrono::seconds(1) : MonoTime::min();
  }

  /// Records the failure of a call, which need not have been watched.
  void record_failure(const Error& error) {
    const Code code = error.code();
    has_failed_ |= code != Code::not_found && code != Code::precondition_failed &&
                   code != Code::invalid_argument && code != Code::unsupported;
  }
  /// Returns true if a call has failed since the last call of this function, or stalls.
  [[nodiscard]] bool take_suspicion() {
    return std::exchange(has_failed_, false) || stall() >= std::chrono::milliseconds(500);
  }

  /// Returns the length of the current stall, which is zero if no call is pending.
  [[nodiscard]] Duration stall() const {
    return pending_ == 0 ? Duration::zero() : world_.mono_now() - since_;
  }

 private:
  World& world_;
  std::size_t pending_ = 0;
  bool has_failed_ = false;
  MonoTime since_{};
  MonoTime carried_until_ = MonoTime::min();
};

}  // namespace godwit::group
