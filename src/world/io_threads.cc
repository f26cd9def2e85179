#include "world/io_threads.h"

#include <algorithm>
#include <string>

#include "world/dedicated_threads.h"
#include "world/signal.h"

namespace godwit {
namespace {

using IoJob = std::move_only_function<void()>;

/// Runs `work` on an I/O thread, and then `done` on the event loop thread.
void start_io_job(World& world, IoJob work, IoJob done) {
  IoJob both = [work = std::move(work), done = std::move(done),
                guard = asio::make_work_guard(world.executor())]() mutable {
    work();
    work = nullptr;  // destroys the captures before the caller resumes
    asio::post(guard.get_executor(), std::move(done));
  };
  auto* const threads = dynamic_cast<DedicatedThreads*>(&world);
  if (threads != nullptr) return threads->post_io(std::move(both));
  asio::post(world.executor(), std::move(both));
}

}  // namespace

asio::awaitable<void> run_on_io_thread(World& world, Bytes size, IoJob work) {
  if (size < kMinIoJobSize) co_return work();
  auto start = [&](auto resume) { start_io_job(world, std::move(work), std::move(resume)); };
  co_await asio::async_initiate<decltype(asio::use_awaitable), void()>(start, asio::use_awaitable);
}

/// Outlives the `IoPipeline` while a job runs. The job uses only `consumer`.
struct IoPipeline::State {
  State(World& in, Consumer with) : world(in), consumer(std::move(with)), idle(in.executor()) {}

  World& world;
  Consumer consumer;
  Bytes pushed = 0;
  std::string filling;  ///< the bytes for the next job
  bool is_busy = false;
  Signal idle;
};

IoPipeline::IoPipeline(World& world, Consumer consumer)
    : state_(std::make_shared<State>(world, std::move(consumer))) {}

asio::awaitable<void> IoPipeline::push(ByteSpan bytes) {
  state_->pushed += bytes.size();
  if (state_->pushed < kMinIoJobSize) co_return state_->consumer(bytes);
  std::string& filling = state_->filling;
  while (!bytes.empty()) {
    const std::size_t count = std::min(bytes.size(), kBufferSize - filling.size());
    filling.reserve(kBufferSize);
    filling.append(as_text(bytes.first(count)));
    bytes = bytes.subspan(count);
    if (filling.size() == kBufferSize) co_await submit();
  }
}

asio::awaitable<void> IoPipeline::drain() {
  if (!state_->filling.empty()) co_await submit();
  while (state_->is_busy) co_await state_->idle.wait();
}

/// Waits for the previous job, and starts a job for the buffered bytes.
asio::awaitable<void> IoPipeline::submit() {
  while (state_->is_busy) co_await state_->idle.wait();
  state_->is_busy = true;
  auto work = [state = state_, bytes = std::exchange(state_->filling, {})] {
    state->consumer(as_bytes(bytes));
  };
  start_io_job(state_->world, std::move(work), [state = state_] {
    state->is_busy = false;
    state->idle.notify_all();
  });
}

}  // namespace godwit
