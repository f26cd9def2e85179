#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "godwit/async.h"
#include "node/threads/engine.h"

// How application threads run coroutines on a node::Engine. Every wait goes through
// AsyncCall::wait, so "blocks" means "suspends" in an asynchronous function.
// Thread safety: thread-safe.
namespace godwit::library {

/// Fails with precondition_failed on the engine thread, where a blocking call would deadlock, and
/// with cancelled if the caller has already requested a stop.
[[nodiscard]] inline Result<void> check_may_block(const node::Engine& engine) {
  if (engine.is_current()) {
    return fail(Error(Code::precondition_failed, "a blocking call was made on the engine's thread")
                    .with_hint("inside a callback, use the overloads that take a callback"));
  }
  if (Cancellable::current().stop_requested())
    return fail(Code::cancelled, "the call was cancelled");
  return {};
}

/// Runs `task` and blocks until it has ended. Bypasses the engine's limit on concurrent calls, and
/// so also works during shutdown. REQUIRES: not called on the engine thread.
template <class T>
[[nodiscard]] Result<T> run_unadmitted(node::Engine& engine, Task<T> task) {
  GODWIT_ASSERT(!engine.is_current());
  const auto fulfil = [](Task<T> work, std::optional<Result<T>>& into,
                         Continuation resume) -> asio::awaitable<void> {
    into.emplace(co_await std::move(work));
    resume();
  };
  std::optional<Result<T>> result;
  AsyncCall::wait([&](Continuation resume) {
    engine.spawn(fulfil(std::move(task), result, std::move(resume)));
  });
  return *std::move(result);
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

/// Like `run`, for a task that cannot be cancelled: if the caller requests a stop, the wait ends
/// and the task continues. REQUIRES: `task` owns its arguments.
template <class T>
[[nodiscard]] Result<T> run_or_abandon(node::Engine& engine, Task<T> task) {
  struct Race {
    void finish(Result<T> outcome) {
      std::call_once(once, [&] {
        result.emplace(std::move(outcome));
        std::exchange(resume, nullptr)();
      });
    }
    std::once_flag once;
    std::optional<Result<T>> result;
    Continuation resume;
  };
  if (!Cancellable::current().stop_possible()) return run(engine, std::move(task));
  GODWIT_CHECK(check_may_block(engine));
  const auto race = std::make_shared<Race>();
  const auto abandon = [race] {
    race->finish(
        fail(Error(Code::cancelled, "the call was cancelled, and continues in the background")
                 .with(Outcome::unknown)));
  };
  std::optional<std::stop_callback<std::function<void()>>> on_stop;
  AsyncCall::wait([&](Continuation resume) {
    race->resume = std::move(resume);
    auto started = start<T>(engine, std::move(task), std::bind_front(&Race::finish, race));
    if (!started) return race->finish(fail(std::move(started).error()));
    on_stop.emplace(Cancellable::current(), abandon);
  });
  return *std::move(race->result);
}

}  // namespace godwit::library
