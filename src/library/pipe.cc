#include "library/pipe.h"

#include <boost/asio/post.hpp>
#include <cstring>
#include <exception>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "godwit/async.h"
#include "node/session/objects.h"

namespace godwit::library {
struct Pipe::State {
  std::mutex mutex;
  Continuation server;  // set while `serve` waits
  bool has_demand = false;
  bool closed = false;
  std::string chunk =
      std::string(node::kChunkSize, '\0');  // owned by the source while a read is pending
  // Accessed only on the engine thread.
  std::optional<Result<std::size_t>> chunk_size;
  ConditionVariable filled;

  [[nodiscard]] bool wait_for_demand() {
    AsyncCall::wait([this](Continuation resume) {
      const std::scoped_lock lock(mutex);
      server = std::move(resume);
      if (has_demand || closed) wake_server();
    });
    const std::scoped_lock lock(mutex);
    has_demand = false;
    return !closed;
  }
  void wake_server() {
    if (server) std::exchange(server, nullptr)();
  }
  void request_chunk() {
    chunk_size.reset();
    const std::scoped_lock lock(mutex);
    has_demand = true;
    wake_server();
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
  std::exception_ptr thrown;
  while (state_->wait_for_demand()) {
    const auto buffer = std::as_writable_bytes(std::span(state_->chunk));
    Result<std::size_t> size;
    try {
      if (!thrown) size = source(buffer);
    } catch (...) {
      thrown = std::current_exception();
    }
    if (thrown) size = fail(Code::cancelled, "the body source threw an exception");
    if (size && *size > buffer.size()) {
      size =
          fail(Code::invalid_argument, "the body source returned more bytes than the buffer holds");
    }
    deliver(std::move(size));
  }
  if (thrown) std::rethrow_exception(thrown);
}

void Pipe::close() const {
  const std::scoped_lock lock(state_->mutex);
  state_->closed = true;
  state_->wake_server();
}

}  // namespace godwit::library
