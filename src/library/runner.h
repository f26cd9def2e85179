#pragma once

#include <functional>
#include <future>
#include <utility>

#include "node/threads/engine.h"

// How application threads run coroutines on a node::Engine. Thread safety: thread-safe.
namespace godwit::library {

/// Fails with precondition_failed on the engine thread, where a blocking call would deadlock.
[[nodiscard]] inline Result<void> check_may_block(const node::Engine& engine) {
  if (!engine.is_current()) return {};
  return fail(Error(Code::precondition_failed, "a blocking call was made on the engine's thread")
                  .with_hint("inside a callback, use the overloads that take a callback"));
}

/// Runs `task` and blocks until it has ended. Bypasses the engine's limit on concurrent calls, and
/// so also works during shutdown. REQUIRES: not called on the engine thread.
template <class T>
[[nodiscard]] Result<T> run_unadmitted(node::Engine& engine, Task<T> task) {
  GODWIT_ASSERT(!engine.is_current());
  const auto fulfil = [](Task<T> work, std::promise<Result<T>> promise) -> asio::awaitable<void> {
    promise.set_value(co_await std::move(work));
  };
  std::promise<Result<T>> promise;
  std::future<Result<T>> result = promise.get_future();
  engine.spawn(fulfil(std::move(task), std::move(promise)));
  return result.get();
}

/// Runs `task` within the engine's limit on concurrent calls, and blocks until it has ended.
/// Errors: those of `check_may_block`, Engine::admit and `task`.
template <class T>
[[nodiscard]] Result<T> run(node::Engine& engine, Task<T> task) {
  GODWIT_CHECK(check_may_block(engine));
  GODWIT_TRY(node::Engine::Permit permit, engine.admit());
  return run_unadmitted(engine, node::Engine::with_permit(std::move(permit), std::move(task)));
}

/// Starts `task` and passes its result to `callback`, which runs on the engine thread and must not
/// throw. Errors: those of Engine::admit (overload, shutdown); `callback` is then not called.
template <class T>
[[nodiscard]] Result<void> start(node::Engine& engine, Task<T> task,
                                 std::move_only_function<void(Result<T>)> callback) {
  const auto call_back = [](node::Engine::Permit permit, Task<T> work,
                            decltype(callback) done) -> asio::awaitable<void> {
    const node::Engine::Permit held = std::move(permit);
    done(co_await std::move(work));
    done = nullptr;  // releases the application's captures before `close` can return
  };
  GODWIT_TRY(node::Engine::Permit permit, engine.admit());
  engine.spawn(call_back(std::move(permit), std::move(task), std::move(callback)));
  return {};
}

}  // namespace godwit::library
