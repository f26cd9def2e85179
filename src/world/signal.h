#pragma once

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/awaitable.hpp>
#include <cstddef>
#include <functional>
#include <list>

#include "world/condition.h"
#include "world/task.h"

namespace godwit {

/// Wakes waiting coroutines. Call `wait` in a loop that tests the awaited state. A wait has no
/// deadline and cannot be cancelled; use `ConditionVariable` (condition.h) for such waits.
/// Use only on the event loop thread, so that no wake-up is lost between the test and the wait.
class Signal {
 public:
  explicit Signal(asio::any_io_executor executor);
  Signal(Signal&&) = delete;
  ~Signal();

  /// Suspends until `notify_one` or `notify_all` wakes this waiter.
  [[nodiscard]] asio::awaitable<void> wait();
  /// Wakes the waiter that has waited longest. The waiter runs later, not inside this call.
  void notify_one();
  void notify_all();

 private:
  asio::any_io_executor executor_;
  std::list<std::move_only_function<void()>> waiters_;  ///< an empty deque would allocate
};

/// Owns concurrent coroutines. Tasks are never detached: `join` must return before the group is
/// destroyed (asserted).
class TaskGroup {
 public:
  explicit TaskGroup(asio::any_io_executor executor);
  TaskGroup(TaskGroup&&) = delete;
  ~TaskGroup();

  /// Starts `work` on the executor. If called on that executor, runs `work` inline until it first
  /// suspends. `work` must own its arguments or refer only to data that outlives `join`. An
  /// escaping exception terminates the process.
  void spawn(asio::awaitable<void> work);
  /// Waits for all tasks, including tasks spawned during the wait.
  [[nodiscard]] asio::awaitable<void> join();
  [[nodiscard]] std::size_t running() const { return running_; }

 private:
  asio::any_io_executor executor_;
  Signal idle_;
  std::size_t running_ = 0;
};

/// Awaits `task` and assigns its result to `result`. Lets a `TaskGroup` run a task with a result.
template <class T>
asio::awaitable<void> store_result(asio::awaitable<T> task, T& result) {
  result = co_await std::move(task);
}

}  // namespace godwit
