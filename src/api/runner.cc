#include "api/runner.h"

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <utility>

#include "api/guard.h"

namespace godwit::api {

Runner::Runner(std::size_t max_calls, std::shared_ptr<EventLoop> loop)
    : loop_(loop ? std::move(loop) : make_event_loop()),
      world_({.loop = loop_}),
      tasks_(world_.executor()),
      max_calls_(max_calls) {}

Runner::~Runner() {
  (void)thrown_by([this] {
    std::promise<void> promise;
    const std::future<void> left = promise.get_future();
    asio::co_spawn(world_.executor(), leave(tasks_, std::move(promise)), asio::detached);
    left.wait();
  });
}

/// Waits for all tasks. Must not touch the runner after setting `left`.
asio::awaitable<void> Runner::leave(TaskGroup& tasks, std::promise<void> left) {
  co_await tasks.join();
  left.set_value();
}

Result<Runner::CallGuard> Runner::enter() {
  // Increment first, so that a thread that refuses calls and then counts them misses none.
  if (++calls_ > max_calls_) {
    --calls_;
    return fail(Error(Code::limit_exceeded,
                      std::to_string(max_calls_) + " calls are in flight, which is the limit")
                    .with(Retry::later)
                    .with_hint("wait for calls to finish, or raise max_pending_calls"));
  }
  CallGuard pass(&calls_);
  if (accepting_) return pass;
  return fail(Code::precondition_failed, "the store is closed");
}

}  // namespace godwit::api
