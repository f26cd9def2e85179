#pragma once

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <memory>
#include <mutex>
#include <type_traits>
#include <utility>

#include "world/condition.h"
#include "world/real/event_loop.h"
#include "world/real/real_world.h"
#include "world/signal.h"

namespace godwit::node {

/// Maps each of the return types Task<T>, Result<T> and T to Result<T>.
template <class T>
struct AsResult : std::type_identity<Result<T>> {};
template <class T>
struct AsResult<Result<T>> : AsResult<T> {};
template <class T>
struct AsResult<asio::awaitable<T>> : AsResult<T> {
  static constexpr bool kIsAwaitable = true;
};

template <class Work, class... Args>
using ResultOf = typename AsResult<std::invoke_result_t<Work&, Args&...>>::type;
template <class Work, class... Args>
using TaskOf = asio::awaitable<ResultOf<Work, Args...>>;

/// Returns a task that evaluates `work(args...)` when it starts, and awaits the outcome if `work`
/// is a coroutine. `args` must outlive the task.
template <class Work, class... Args>
[[nodiscard]] TaskOf<Work, Args...> deferred(Work work, Args&... args) {
  if constexpr (requires { AsResult<decltype(work(args...))>::kIsAwaitable; }) {
    co_return co_await work(args...);
  } else {
    co_return work(args...);
  }
}
/// GCC 16 crashes if the frame above holds a pointer to a function whose signature has a private
/// type.
template <class Function, class... Args>
[[nodiscard]] TaskOf<Function*, Args...> deferred(Function* function, Args&... args) {
  return deferred(std::bind_front(function), args...);
}

/// Runs `task` on the executor of `world`, and resumes the caller on the caller's own executor.
template <class T>
[[nodiscard]] Task<T> run_on(World& world, Task<T> task) {
  return asio::co_spawn(world.executor(), std::move(task), asio::use_awaitable);
}

/// Owns the runtime (clock, disk, executor) of one event loop, whose thread is the "engine thread".
/// Counts and limits the calls that other threads make into that loop.
///
/// Thread safety: thread-safe unless stated otherwise.
class Engine {
 public:
  /// Counts one call as in flight until it is destroyed, which must happen on the engine thread.
  using Permit = std::unique_ptr<Engine, void (*)(Engine*)>;

  /// Allows at most `max_calls` concurrent calls. Creates its own loop if `loop` is null.
  Engine(std::size_t max_calls, std::shared_ptr<EventLoop> loop);
  Engine(Engine&&) = delete;
  /// Waits for the spawned tasks. REQUIRES: not called on the engine thread.
  ~Engine();

  [[nodiscard]] World& world() { return world_; }
  /// Returns true if called on the engine thread.
  [[nodiscard]] bool is_current() const { return loop_->is_current(); }

  /// Counts a new call as in flight. Errors: limit_exceeded; precondition_failed after shutdown.
  [[nodiscard]] Result<Permit> admit();
  /// Runs `task` on the engine thread, within `max_calls`, for a coroutine on another loop.
  /// Blocks no thread. Errors: those of `admit` and `task`.
  template <class T>
  [[nodiscard]] Task<T> call(Task<T> task) {
    GODWIT_CO_TRY(Permit permit, admit());
    co_return co_await run_on(world_, with_permit(std::move(permit), std::move(task)));
  }
  /// Returns a task that runs `task` and then releases `permit`.
  template <class T>
  [[nodiscard]] static Task<T> with_permit(Permit permit, Task<T> task) {
    const Permit held = std::move(permit);
    co_return co_await std::move(task);
  }
  /// Queues `task` to start on the engine thread. Never runs `task` inline.
  void spawn(asio::awaitable<void> task);

  /// Makes `admit` fail from now on. Errors: precondition_failed if calls are already refused.
  [[nodiscard]] Result<void> refuse_calls();
  /// Returns true once `refuse_calls` has been called.
  [[nodiscard]] bool is_refusing() const;
  /// Returns the number of calls in flight.
  [[nodiscard]] std::size_t calls() const;
  /// Waits until no call is in flight. Engine thread only. Errors: those of `context`.
  [[nodiscard]] Task<void> wait_until_idle(const Context& context);

 private:
  static void end_call(Engine* engine);

  std::shared_ptr<EventLoop> loop_;
  RealWorld world_;
  TaskGroup tasks_;
  ConditionVariable idle_;
  const std::size_t max_calls_;
  mutable std::mutex mutex_;  ///< guards the members below
  std::size_t calls_ = 0;
  bool is_refusing_ = false;
};

}  // namespace godwit::node
