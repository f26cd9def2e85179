#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <utility>

#include "world/signal.h"
#include "world/world.h"

namespace godwit {
namespace detail {

/// Runs one worker of `for_each_index`. The workers share `next` and `result`.
inline asio::awaitable<void> run_indices(const std::function<Task<void>(std::size_t)>& work,
                                         std::size_t count, std::size_t& next,
                                         Result<void>& result) {
  while (result && next < count) {
    Result<void> done = co_await work(next++);
    if (result) result = std::move(done);
  }
}

}  // namespace detail

/// Awaits `work(i)` for each `i` below `count`, with at most `limit` calls in flight. After an
/// error, starts no further call, waits for the calls in flight, and returns the first error.
[[nodiscard]] inline Task<void> for_each_index(World& world, std::size_t count, std::size_t limit,
                                               std::function<Task<void>(std::size_t)> work) {
  Result<void> result;
  std::size_t next = 0;
  TaskGroup workers(world.executor());
  for (std::size_t i = 0; i < std::min(count, limit); ++i)
    workers.spawn(detail::run_indices(work, count, next, result));
  co_await workers.join();
  co_return result;
}

}  // namespace godwit
