#include "library/caller.h"

#include <atomic>
#include <future>
#include <memory>
#include <utility>

#include "library/fiber.h"

namespace godwit {
namespace library {
namespace {

/// Returns the state of the running caller. A fiber can change threads, so the compiler must not
/// reuse the address of the variable after a wait.
[[gnu::noinline]] Caller& current_caller() {
  thread_local Caller caller;
  Caller* address = &caller;
  asm volatile("" : "+r"(address));
  return *address;
}

}  // namespace

/// Runs one asynchronous function in steps on its executor. Each step ends at a wait.
///
/// The call owns itself until its function has ended. If the executor discards a step, the call
/// therefore leaks, and operations in flight can still use its stack.
class SuspendableCall {
 public:
  SuspendableCall(Scheduler scheduler, AsyncCall::Body body)
      : scheduler_(std::move(scheduler)), body_(std::move(body)) {}

  static void start(std::shared_ptr<SuspendableCall> call) {
    call->self_ = call;
    schedule(std::move(call));
  }

  /// See AsyncCall::wait. REQUIRES: called by the function.
  void wait(const std::function<void(Continuation)>& begin) {
    // The next step needs two events, in any order: the continuation, and the end of this step.
    auto awaited = std::make_shared<std::atomic<int>>(2);
    begin([call = self_, awaited]() mutable {
      if (--*awaited == 0) schedule(std::move(call));
      call.reset();
    });
    awaited_ = std::move(awaited);
    fiber_->yield();
  }

 private:
  /// Keeps the scheduler alive until it returns, although the call may end before that.
  // NOLINTNEXTLINE(performance-unnecessary-value-param)
  static void schedule(std::shared_ptr<SuspendableCall> call) {
    call->scheduler_([call] { call->step(); });
  }

  void step() {
    if (!fiber_) {
      auto created = Fiber::create([this] { finish_ = body_({}); });
      if (!created) return end(body_(fail(std::move(created).error())));
      fiber_ = *std::move(created);
    }
    std::swap(current_caller(), caller_);
    fiber_->resume();
    std::swap(current_caller(), caller_);
    if (fiber_->has_ended()) return end(std::move(finish_));
    if (const auto awaited = std::move(awaited_); --*awaited == 0) schedule(self_);
  }

  void end(Continuation finish) {
    fiber_.reset();
    body_ = nullptr;
    self_.reset();
    finish();
  }

  const Scheduler scheduler_;
  AsyncCall::Body body_;
  std::shared_ptr<SuspendableCall> self_;
  std::unique_ptr<Fiber> fiber_;
  Caller caller_{.call = this};  ///< holds the thread's own state during a step
  std::shared_ptr<std::atomic<int>> awaited_;
  Continuation finish_;
};

Uninterrupted::Uninterrupted() : outer_(std::exchange(current_caller(), {})) {}
Uninterrupted::~Uninterrupted() { current_caller() = std::move(outer_); }

}  // namespace library

Cancellable::Cancellable(const std::stop_token& stop) : outer_(current()) {
  if (!stop.stop_possible()) return;
  std::stop_token either = stop;
  if (outer_.stop_possible()) {
    const std::stop_source source;
    from_outer_.emplace(outer_, Forward{source});
    from_own_.emplace(stop, Forward{source});
    either = source.get_token();
  }
  library::current_caller().stop = std::move(either);
}

Cancellable::~Cancellable() { library::current_caller().stop = std::move(outer_); }

std::stop_token Cancellable::current() { return library::current_caller().stop; }

void AsyncCall::start(Scheduler scheduler, Body body) {
  using library::SuspendableCall;
  SuspendableCall::start(std::make_shared<SuspendableCall>(std::move(scheduler), std::move(body)));
}

void AsyncCall::wait(const std::function<void(Continuation)>& begin) {
  if (auto* const call = library::current_caller().call) return call->wait(begin);
  std::promise<void> promise;
  std::future<void> continued = promise.get_future();
  begin([promise = std::move(promise)]() mutable { promise.set_value(); });
  continued.get();
}

}  // namespace godwit
