#pragma once

#include <concepts>
#include <coroutine>
#include <exception>
#include <functional>
#include <optional>
#include <stop_token>
#include <tuple>
#include <type_traits>
#include <utility>

#include "godwit/error.h"

// Makes any blocking call of this library awaitable and cancellable:
//
//   auto object = co_await godwit::async(asio::use_awaitable, [&] { return store.get(key); });
//
// The function runs on the caller's executor, on a small stack of its own. Wherever a call would
// block, the function is suspended instead, and the executor's thread does other work. This covers
// ReplicatedStore, ReplicationManager, ObjectStore and the databases, but not godwit/postgres.h.
namespace godwit {

/// A function that continues a suspended call. Call it exactly once.
using Continuation = std::move_only_function<void()>;

/// Queues a continuation on the application's executor. Must be thread-safe, must not throw, and
/// must not run the continuation before it returns.
using Scheduler = std::function<void(Continuation)>;

/// A function without parameters that returns a Result.
template <class Work>
concept AsyncFunction = std::same_as<typename std::invoke_result_t<Work&>::error_type, Error>;

/// Lets `stop` cancel the calls that the current thread or asynchronous function makes while this
/// object exists. Scopes nest, and a stop of any enclosing scope cancels a call.
///
/// A cancelled call fails with Code::cancelled. As after a timeout, `outcome()` reports whether a
/// write took effect. A management call such as `move_primary` or `scan` continues in the
/// background, and reports Outcome::unknown. `close` stops waiting for copies, but still closes the
/// store. Only `open` and `connect` are not interrupted once they have begun.
/// Thread safety: any thread may request the stop. REQUIRES: the object is a local variable.
class Cancellable {
 public:
  explicit Cancellable(const std::stop_token& stop);
  Cancellable(Cancellable&&) = delete;
  ~Cancellable();

  /// Returns the token that cancels the caller's calls, or an empty token outside of any scope.
  [[nodiscard]] static std::stop_token current();

 private:
  struct Forward {
    std::stop_source to;
    void operator()() { to.request_stop(); }
  };

  std::stop_token outer_;
  std::optional<std::stop_callback<Forward>> from_outer_;
  std::optional<std::stop_callback<Forward>> from_own_;
};

/// The implementation of the templates below. Applications do not need this class.
class AsyncCall {
 public:
  /// Receives an error if no stack is available. Must not throw.
  using Body = std::move_only_function<Continuation(Result<void>)>;
  /// Runs `body` on a new stack, and then the continuation that `body` returns.
  static void start(Scheduler scheduler, Body body);
  /// Calls `begin`, and waits until the continuation that `begin` receives has been called.
  static void wait(const std::function<void(Continuation)>& begin);
};

/// Waits for one of the application's own asynchronous operations, and returns its results. Use
/// this function in a sink or a source, for example to stream an object to a socket.
///
/// `begin` receives a callback with the parameters `Values`, which any thread must call exactly
/// once. An asynchronous function is suspended meanwhile; any other caller blocks.
template <class... Values, class Begin>
[[nodiscard]] std::tuple<Values...> suspend(Begin begin) {
  std::optional<std::tuple<Values...>> results;
  AsyncCall::wait([&](Continuation resume) {
    begin([&results, resume = std::move(resume)](Values... values) mutable {
      results.emplace(std::move(values)...);
      resume();
    });
  });
  return *std::move(results);
}

/// A call that starts when it is awaited. See `async_on`.
template <AsyncFunction Work>
class Awaitable {
 public:
  using Value = std::invoke_result_t<Work&>;

  Awaitable(Scheduler scheduler, Work work, std::stop_token stop)
      : scheduler_(std::move(scheduler)), work_(std::move(work)), stop_(std::move(stop)) {}

  /// Starts the call without a coroutine. `done(exception, result)` runs once on the executor. The
  /// exception is null unless the function has thrown it.
  template <std::invocable<std::exception_ptr, Value> Done>
  void start(Done done) && {
    auto body = [work = std::move(work_), stop = std::move(stop_),
                 done = std::move(done)](Result<void> has_stack) mutable -> Continuation {
      std::optional<Value> result;
      std::exception_ptr thrown;
      try {
        const Cancellable scope(stop);
        result.emplace(has_stack ? work() : Value(std::unexpect, has_stack.error()));
      } catch (...) {
        thrown = std::current_exception();
        result.emplace(std::unexpect, Code::internal, "the function threw an exception");
      }
      return [done = std::move(done), thrown, value = *std::move(result)]() mutable {
        std::move(done)(thrown, std::move(value));
      };
    };
    AsyncCall::start(std::move(scheduler_), std::move(body));
  }

  [[nodiscard]] bool await_ready() const noexcept { return false; }
  void await_suspend(std::coroutine_handle<> caller) {
    std::move(*this).start([this, caller](std::exception_ptr thrown, Value value) {
      thrown_ = std::move(thrown);
      result_.emplace(std::move(value));
      caller.resume();
    });
  }
  [[nodiscard]] Value await_resume() {
    if (thrown_) std::rethrow_exception(thrown_);
    return *std::move(result_);
  }

 private:
  Scheduler scheduler_;
  Work work_;
  std::stop_token stop_;
  std::optional<Value> result_;
  std::exception_ptr thrown_;
};

/// Returns an awaitable, for any C++20 coroutine, that runs `work` and yields its result or throws
/// its exception. `work`, its sinks and sources, and the rest of the coroutine all run through
/// `scheduler`. `stop` cancels the calls of `work`, as described for Cancellable.
///
/// `work` may make any number of calls. Like a coroutine, it must not block in other ways or hold a
/// mutex during a call, and it may continue on another thread of the executor.
/// Errors: those of `work`; limit_exceeded if the system has no memory for a stack.
/// REQUIRES: the executor keeps running until the result has been delivered. To shut down, request
/// a stop and await the result.
/// Cost: no thread. Each running function reserves 1 MiB of address space for its stack.
template <AsyncFunction Work>
[[nodiscard]] Awaitable<Work> async_on(Scheduler scheduler, Work work, std::stop_token stop = {}) {
  return {std::move(scheduler), std::move(work), std::move(stop)};
}

/// Like `async_on`, for Boost.Asio and standalone Asio. `token` is `use_awaitable`, or a callback
/// `void(std::exception_ptr, Result<T>)` wrapped in `bind_executor`, and determines the executor.
/// Asio's terminal cancellation, as by the operator `||`, has the same effect as `stop`.
template <class Token, AsyncFunction Work>
[[nodiscard]] auto async(Token token, Work work, std::stop_token stop = {}) {
  // Argument-dependent lookup finds the functions of the application's own version of Asio.
  using Value = std::invoke_result_t<Work&>;
  const auto initiate = [](auto handler, Work own_work, std::stop_token own_stop) {
    const std::stop_source cancelled;
    auto slot = get_associated_cancellation_slot(handler);
    if (slot.is_connected()) {
      slot.assign([source = cancelled]<class Type>(Type type) mutable {
        if ((type & Type::terminal) != Type::none) source.request_stop();
      });
    }
    Scheduler scheduler = [guard = make_work_guard(get_associated_executor(handler))](
                              Continuation next) { post(guard.get_executor(), std::move(next)); };
    auto cancellable = [inner = std::move(own_work), by_slot = cancelled.get_token()]() mutable {
      const Cancellable scope(by_slot);
      return inner();
    };
    async_on(std::move(scheduler), std::move(cancellable), std::move(own_stop))
        .start([slot, done = std::move(handler)](std::exception_ptr thrown, Value value) mutable {
          if (slot.is_connected()) slot.clear();
          std::move(done)(std::move(thrown), std::move(value));
        });
  };
  return async_initiate<Token, void(std::exception_ptr, Value)>(initiate, token, std::move(work),
                                                                std::move(stop));
}

}  // namespace godwit
