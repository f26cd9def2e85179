#include "group/streamed_puts.h"

#include <utility>

#include "world/signal.h"

namespace godwit::group {

/// Replaces the body of an Incoming, from construction until `stop`.
class StreamedPuts::WatchedBody final : public Body {
 public:
  WatchedBody(World& world, transfer::Incoming& incoming)
      : world_(world), incoming_(incoming), inner_(*std::exchange(incoming.body, this)) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    is_reading_ = true;
    Result<std::size_t> count = co_await inner_.read(into);
    is_reading_ = false;
    co_return count;
  }
  Result<void> rewind() override { return inner_.rewind(); }

  void start_countdown() {
    if (countdown_.running() == 0) countdown_.spawn(count_down());
  }
  asio::awaitable<void> stop() {
    stopped_.cancel();
    co_await countdown_.join();
    incoming_.body = &inner_;
  }

 private:
  static constexpr Duration kMaxClientDelay = std::chrono::seconds(1);
  static constexpr Duration kSampleInterval = std::chrono::milliseconds(100);

  asio::awaitable<void> count_down() {
    const Context context = Context(world_).with_cancel(stopped_.token());
    for (Duration delay{}; delay < kMaxClientDelay;) {
      if (!co_await context.sleep(kSampleInterval)) co_return;
      if (is_reading_) delay += kSampleInterval;
    }
    incoming_.interrupt();
  }

  World& world_;
  transfer::Incoming& incoming_;
  Body& inner_;
  bool is_reading_ = false;
  CancelSource stopped_;
  TaskGroup countdown_{world_.executor()};
};

void StreamedPuts::announce(const std::string& key) {
  for (auto [each, end] = bodies_.equal_range(key); each != end; ++each) {
    each->second->start_countdown();
  }
}

Task<Receipt> StreamedPuts::watch(World& world, const std::string& key, transfer::Incoming& body,
                                  Task<Receipt> put) {
  GODWIT_ASSERT(body.body != nullptr && body.interrupt);
  WatchedBody watched(world, body);
  const auto entry = bodies_.emplace(key, &watched);
  Result<Receipt> receipt = co_await std::move(put);
  bodies_.erase(entry);
  co_await watched.stop();
  co_return receipt;
}

}  // namespace godwit::group
