#pragma once

#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include "world/budget.h"
#include "world/context.h"
#include "world/world.h"

namespace godwit::daemon {

/// Runs blocking library calls on the World's blocking pool. Limits the number of slow calls so
/// that threads remain for quick ones. Use only on the World's executor.
class Calls {
 public:
  /// Recommended size of the blocking pool.
  static constexpr std::size_t kThreads = 16;
  static constexpr std::size_t kMaxSlowCalls = 12;

  explicit Calls(World& world) : world_(world) {}

  /// Runs a call that never waits for a store.
  template <class F>
  [[nodiscard]] asio::awaitable<std::invoke_result_t<F&>> quick(F work) {
    co_return co_await run_blocking(world_, std::move(work));
  }
  /// Runs a call that may wait for stores. `work` must return a Result. Waits while `kMaxSlowCalls`
  /// calls are in flight, and fails with throttled after `kMaxAdmissionWait`.
  template <class F>
  [[nodiscard]] asio::awaitable<std::invoke_result_t<F&>> slow(F work) {
    const Context patient = Context(world_).with_timeout(kMaxAdmissionWait);
    while (slow_ >= kMaxSlowCalls) {
      const Result<void> slept = co_await patient.sleep(kAdmissionPollInterval);
      if (!slept) co_return too_busy("too many requests are waiting for stores");
    }
    ++slow_;
    auto result = co_await run_blocking(world_, std::move(work));
    --slow_;
    co_return result;
  }

 private:
  World& world_;
  std::size_t slow_ = 0;
};

}  // namespace godwit::daemon
