#pragma once

#include <optional>
#include <utility>

#include "world/task.h"

namespace godwit::test {

/// Awaits `task` and stores the result for the test thread.
template <class T>
asio::awaitable<void> keep(Task<T> task, std::optional<Result<T>>& result) {
  result = co_await std::move(task);
}

/// Runs `task` to completion on the idle event loop of `world` and returns the result. In the
/// simulator, a deadlocked task throws std::bad_optional_access.
template <class W, class T>
Result<T> run_task(W& world, Task<T> task) {
  std::optional<Result<T>> result;
  (void)world.run(keep(std::move(task), result));
  return std::move(result).value();
}

}  // namespace godwit::test
