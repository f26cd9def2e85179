#pragma once

#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include "world/budget.h"
#include "world/context.h"
#include "world/world.h"

namespace godwit::service {

/// Blocking calls of the library, made on the World's blocking pool, so that many slow ones leave
/// room for short ones.
/// Concurrency: the World's executor.
class Calls {
 public:
  /// Threads of the pool that a service should have.
  static constexpr std::size_t kThreads = 16;
  static constexpr std::size_t kMostSlow = 12;

  explicit Calls(World& world) : world_(world) {}

  /// One that ends soon whatever the stores do.
  template <class F>
  [[nodiscard]] asio::awaitable<std::invoke_result_t<F&>> quick(F work) {
    co_return co_await run_blocking(world_, std::move(work));
  }
  /// One that may wait for stores. `work` yields a Result. While kMostSlow are under way it waits
  /// for its turn. Failure: its own; throttled when that does not come within kLongestTurn.
  template <class F>
  [[nodiscard]] asio::awaitable<std::invoke_result_t<F&>> slow(F work) {
    const Context patient = Context(world_).with_timeout(kLongestTurn);
    while (slow_ >= kMostSlow) {
      const Result<void> slept = co_await patient.sleep(kLookForTurn);
      if (!slept) co_return too_busy("too many calls wait for stores");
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

}  // namespace godwit::service
