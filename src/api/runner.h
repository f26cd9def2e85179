#pragma once

#include <atomic>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <functional>
#include <future>
#include <memory>

#include "base/result.h"
#include "world/context.h"
#include "world/real/event_loop.h"
#include "world/real/real_world.h"
#include "world/signal.h"

namespace godwit::api {

[[nodiscard]] inline std::unexpected<Error> would_wait_for_itself() {
  return fail(Error(Code::precondition_failed, "a blocking call was made on the engine's thread")
                  .with_hint("inside a callback, use the overloads that take a callback"));
}

/// Owns a RealWorld on an event loop, which may be shared, and runs other threads' calls on it.
///
/// Thread safety: thread-safe unless stated otherwise.
class Runner {
 public:
  /// Allows at most `max_calls` concurrent calls. Creates its own loop if `loop` is null.
  Runner(std::size_t max_calls, std::shared_ptr<EventLoop> loop);
  Runner(Runner&&) = delete;
  /// REQUIRES: no call is in flight, and the caller is not the engine thread.
  ~Runner();

  [[nodiscard]] World& world() { return world_; }
  [[nodiscard]] bool on_engine_thread() const { return loop_->is_current(); }

  /// The body of a call, invoked and awaited on the engine thread. It may refer to anything that
  /// lives until the call ends.
  template <class T>
  using Work = std::move_only_function<Task<T>()>;
  template <class T>
  using Callback = std::move_only_function<void(Result<T>)>;

  /// Runs `work` and blocks until it returns. Errors: those of `work`; precondition_failed on the
  /// engine thread or after `refuse_calls`; limit_exceeded.
  template <class T>
  [[nodiscard]] Result<T> call(Work<T> work);
  /// Starts `work` and passes its result to `callback` on the engine thread. `callback` must not
  /// throw. May be called on the engine thread. Errors: precondition_failed after `refuse_calls`;
  /// limit_exceeded. `callback` is then not called.
  template <class T>
  [[nodiscard]] Result<void> start(Work<T> work, Callback<T> callback);
  /// Like `call`, for a coroutine on another loop: blocks no thread, and resumes on the caller's
  /// loop. `work` must not have started.
  template <class T>
  [[nodiscard]] Task<T> await(Task<T> work);

  /// Makes all later calls fail. Returns false if calls were already refused.
  bool refuse_calls() { return accepting_.exchange(false); }
  /// Returns the number of calls in flight. After `refuse_calls`, a count of 0 is final.
  [[nodiscard]] std::size_t calls() const { return calls_; }
  /// Like `call`, but works after `refuse_calls` and is not counted.
  template <class T>
  [[nodiscard]] Result<T> call_anyway(Work<T> work);

 private:
  /// Counts one call as in flight until it is destroyed.
  class CallGuard {
   public:
    explicit CallGuard(std::atomic<std::size_t>* count) : count_(count) {}
    CallGuard(CallGuard&& other) noexcept : count_(std::exchange(other.count_, nullptr)) {}
    CallGuard& operator=(CallGuard&&) = delete;
    ~CallGuard() {
      if (count_ != nullptr) --*count_;
    }

   private:
    std::atomic<std::size_t>* count_;
  };

  [[nodiscard]] Result<CallGuard> enter();
  static asio::awaitable<void> leave(TaskGroup& tasks, std::promise<void> left);
  void spawn(asio::awaitable<void> work) { tasks_.spawn(std::move(work)); }
  template <class T>
  static asio::awaitable<void> answer(Work<T> work, std::promise<Result<T>> promise);
  template <class T>
  static asio::awaitable<void> call_back(Work<T> work, Callback<T> callback, CallGuard pass);

  std::shared_ptr<EventLoop> loop_;
  RealWorld world_;
  TaskGroup tasks_;
  std::size_t max_calls_;
  std::atomic<std::size_t> calls_ = 0;
  std::atomic<bool> accepting_ = true;
};

template <class T>
Task<T> Runner::await(Task<T> work) {
  GODWIT_CO_TRY(const CallGuard pass, enter());
  co_return co_await asio::co_spawn(world_.executor(), std::move(work), asio::use_awaitable);
}

template <class T>
asio::awaitable<void> Runner::answer(Work<T> work, std::promise<Result<T>> promise) {
  Result<T> result = co_await work();
  // Destroy `work` first: its captures may dangle once the caller has the result.
  work = nullptr;
  promise.set_value(std::move(result));
}

template <class T>
asio::awaitable<void> Runner::call_back(Work<T> work, Callback<T> callback, CallGuard pass) {
  const CallGuard until_the_end = std::move(pass);
  Result<T> result = co_await work();
  callback(std::move(result));
  callback = nullptr;
}

template <class T>
Result<T> Runner::call_anyway(Work<T> work) {
  std::promise<Result<T>> promise;
  std::future<Result<T>> result = promise.get_future();
  asio::post(world_.executor(),
             [this, work = std::move(work), promise = std::move(promise)]() mutable {
               spawn(answer<T>(std::move(work), std::move(promise)));
             });
  return result.get();
}

template <class T>
Result<T> Runner::call(Work<T> work) {
  if (on_engine_thread()) return would_wait_for_itself();
  GODWIT_TRY(const CallGuard pass, enter());
  return call_anyway<T>(std::move(work));
}

template <class T>
Result<void> Runner::start(Work<T> work, Callback<T> callback) {
  GODWIT_TRY(CallGuard pass, enter());
  asio::post(world_.executor(), [this, work = std::move(work), callback = std::move(callback),
                                 pass = std::move(pass)]() mutable {
    spawn(call_back<T>(std::move(work), std::move(callback), std::move(pass)));
  });
  return {};
}

}  // namespace godwit::api
