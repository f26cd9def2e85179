#include "library/pipe.h"

#include <boost/asio/post.hpp>
#include <condition_variable>
#include <cstring>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "node/session/objects.h"

namespace godwit::library {
struct Pipe::State {
  std::mutex mutex;
  std::condition_variable demand;
  bool has_demand = false;
  bool closed = false;
  std::string chunk =
      std::string(node::kChunkSize, '\0');  // owned by the source while a read is pending
  // Accessed only on the engine thread.
  std::optional<Result<std::size_t>> chunk_size;
  ConditionVariable filled;

  [[nodiscard]] bool wait_for_demand() {
    std::unique_lock lock(mutex);
    demand.wait(lock, [this] { return has_demand || closed; });
    has_demand = false;
    return !closed;
  }
  void request_chunk() {
    chunk_size.reset();
    {
      const std::scoped_lock lock(mutex);
      has_demand = true;
    }
    demand.notify_one();
  }
  void deliver(Result<std::size_t> size) {
    chunk_size = std::move(size);
    filled.notify_all();
  }
};

class Pipe::Reader final : public Body {
 public:
  Reader(std::shared_ptr<State> state, Context context)
      : state_(std::move(state)), context_(std::move(context)) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    if (position_ == size_) {
      GODWIT_CO_TRY(size_, co_await fill());
      position_ = 0;
    }
    const std::size_t count = std::min(into.size(), size_ - position_);
    std::memcpy(into.data(), state_->chunk.data() + position_, count);
    position_ += count;
    co_return count;
  }
  Result<void> rewind() override { return has_begun_ ? Body::rewind() : Result<void>(); }

 private:
  Task<std::size_t> fill() {
    has_begun_ = true;
    state_->request_chunk();
    const auto is_filled = [this] { return state_->chunk_size.has_value(); };
    GODWIT_CO_CHECK(co_await state_->filled.wait_until(context_, is_filled));
    co_return *std::exchange(state_->chunk_size, std::nullopt);
  }

  std::shared_ptr<State> state_;
  Context context_;
  std::size_t position_ = 0;
  std::size_t size_ = 0;
  bool has_begun_ = false;
};

Pipe::Pipe() : state_(std::make_shared<State>()) {}

std::unique_ptr<Body> Pipe::body(const Context& context) const {
  return std::make_unique<Reader>(state_, context);
}

void Pipe::serve(const Source& source, const asio::any_io_executor& engine) const {
  const auto deliver = [&](Result<std::size_t> size) {
    asio::post(engine, [state = state_, size = std::move(size)]() mutable {
      state->deliver(std::move(size));
    });
  };
  while (state_->wait_for_demand()) {
    try {
      const auto buffer = std::as_writable_bytes(std::span(state_->chunk));
      Result<std::size_t> size = source(buffer);
      if (size && *size > buffer.size()) {
        size = fail(Code::invalid_argument,
                    "the body source returned more bytes than the buffer holds");
      }
      deliver(std::move(size));
    } catch (...) {
      deliver(fail(Code::cancelled, "the body source threw an exception"));
      throw;
    }
  }
}

void Pipe::close() const {
  {
    const std::scoped_lock lock(state_->mutex);
    state_->closed = true;
  }
  state_->demand.notify_one();
}

}  // namespace godwit::library
