#include "node/threads/engine.h"

#include <fmt/format.h>

#include <boost/asio/detached.hpp>
#include <boost/asio/post.hpp>
#include <future>

#include "base/assert.h"
#include "node/threads/thrown_by.h"

namespace godwit::node {
namespace {

std::unexpected<Error> store_is_closed() {
  return fail(Code::precondition_failed, "the store is closed");
}

/// Must not touch `tasks` after setting `joined`, because the engine is then destroyed.
asio::awaitable<void> join_and_notify(TaskGroup& tasks, std::promise<void> joined) {
  co_await tasks.join();
  joined.set_value();
}

}  // namespace

Engine::Engine(std::size_t max_calls, std::shared_ptr<EventLoop> loop)
    : loop_(loop ? std::move(loop) : make_event_loop()),
      world_({.loop = loop_}),
      tasks_(world_.executor()),
      max_calls_(max_calls) {}

Engine::~Engine() {
  GODWIT_ASSERT(!is_current());
  (void)thrown_by([this] {
    std::promise<void> promise;
    const std::future<void> joined = promise.get_future();
    asio::co_spawn(world_.executor(), join_and_notify(tasks_, std::move(promise)), asio::detached);
    joined.wait();
  });
}

Result<Engine::Permit> Engine::admit() {
  const std::lock_guard lock(mutex_);
  if (calls_ >= max_calls_) {
    return fail(Error(Code::limit_exceeded,
                      fmt::format("{} calls are in flight, which is the limit", max_calls_))
                    .with(Retry::later)
                    .with_hint("wait for calls to finish"));
  }
  if (is_refusing_) return store_is_closed();
  ++calls_;
  return Permit(this, end_call);
}

void Engine::end_call(Engine* engine) {
  const std::lock_guard lock(engine->mutex_);
  if (--engine->calls_ == 0) engine->idle_.notify_all();
}

void Engine::spawn(asio::awaitable<void> task) {
  asio::post(world_.executor(),
             [this, task = std::move(task)]() mutable { tasks_.spawn(std::move(task)); });
}

Result<void> Engine::refuse_calls() {
  const std::lock_guard lock(mutex_);
  if (std::exchange(is_refusing_, true)) return store_is_closed();
  return {};
}

bool Engine::is_refusing() const {
  const std::lock_guard lock(mutex_);
  return is_refusing_;
}

std::size_t Engine::calls() const {
  const std::lock_guard lock(mutex_);
  return calls_;
}

Task<void> Engine::wait_until_idle(const Context& context) {
  return idle_.wait_until(context, [this] { return calls() == 0; });
}

}  // namespace godwit::node
