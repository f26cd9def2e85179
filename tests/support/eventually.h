#pragma once

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <string>
#include <thread>

#include "support/run_task.h"
#include "world/context.h"

namespace godwit::test {

#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
inline constexpr bool kSanitized = true;
#else
inline constexpr bool kSanitized = false;
#endif

/// Timeout for an operation that must succeed. The limit only ends a test that hangs; the limit is
/// not an assertion about speed.
inline constexpr Duration kHangLimit = std::chrono::minutes(kSanitized ? 5 : 1);

/// A timeout that never expires during a test. Use this value instead of measuring time to show
/// that an operation does not wait for the timeout.
inline constexpr Duration kNever = std::chrono::hours(24);

/// The polling schedule of eventually(). Pauses grow with the time waited, so short waits end
/// quickly and long waits use little CPU.
class PollSchedule {
 public:
  [[nodiscard]] bool expired() const { return waited() > limit(); }
  [[nodiscard]] Duration next_pause() const {
    using std::chrono::milliseconds;
    return std::clamp<Duration>(waited() / 8, milliseconds(1), milliseconds(100));
  }

 private:
  /// GODWIT_TEST_WAIT_SECONDS replaces kHangLimit, so that a failing test ends sooner.
  [[nodiscard]] static Duration limit() {
    // NOLINTNEXTLINE(concurrency-mt-unsafe)
    static const char* const seconds = std::getenv("GODWIT_TEST_WAIT_SECONDS");
    return seconds == nullptr ? kHangLimit : std::chrono::seconds(std::stoi(seconds));
  }
  [[nodiscard]] Duration waited() const { return std::chrono::steady_clock::now() - start_; }

  std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
};

/// Blocks until `condition()` is true and returns true. Returns false after kHangLimit.
template <class Condition>
[[nodiscard]] bool eventually(Condition condition) {
  for (const PollSchedule schedule; !condition();) {
    if (schedule.expired()) return false;
    std::this_thread::sleep_for(schedule.next_pause());
  }
  return true;
}

/// Like eventually(condition), but runs `world` on this thread between the checks.
template <class W, class Condition>
[[nodiscard]] bool eventually(W& world, Condition condition) {
  for (const PollSchedule schedule; !condition();) {
    if (schedule.expired()) return false;
    if (!run_task(world, Context(world).sleep(schedule.next_pause()))) return false;
  }
  return true;
}

/// Like eventually(condition), for a coroutine that runs on `world`.
template <class Condition>
[[nodiscard]] asio::awaitable<bool> co_eventually(World& world, Condition condition) {
  const Context context(world);
  for (const PollSchedule schedule; !condition();) {
    if (schedule.expired()) co_return false;
    if (!co_await context.sleep(schedule.next_pause())) co_return false;
  }
  co_return true;
}

}  // namespace godwit::test
