#pragma once

#include <functional>
#include <optional>
#include <stop_token>
#include <utility>

#include "library/call_client.h"
#include "library/runner.h"

namespace godwit::library {

/// Passes the updates of one call from the engine thread to a sink on the calling thread. The call
/// pauses while an update awaits the sink.
class UpdateRelay {
 public:
  using Sink = std::function<Result<void>(const node::CallUpdate&)>;

  /// `stop` cancels the call, and so does the caller's Cancellable.
  explicit UpdateRelay(Sink sink, const std::stop_token& stop = {})
      : sink_(std::move(sink)),
        on_stop_(stop, [this] { stop_.request_stop(); }),
        on_callers_stop_(Cancellable::current(), [this] { stop_.request_stop(); }) {}

  /// Returns the streams for the call. Only a call that has emitted nothing but progress restarts.
  [[nodiscard]] CallStreams streams();

  /// Blocks until `call` has ended. An error or exception from the sink cancels `call` and is
  /// passed on to the caller.
  template <class T>
  [[nodiscard]] Result<T> run(node::Engine& engine, Task<T> call) {
    GODWIT_CHECK(check_may_block(engine));
    Result<T> result;
    GODWIT_CHECK(start<T>(engine, std::move(call), [&](Result<T> ended) {
      result = std::move(ended);
      has_ended_ = true;
      changed_.notify_all();
    }));
    GODWIT_CHECK(deliver_all(engine));
    return result;
  }

 private:
  /// Returns or throws only after the call has ended.
  [[nodiscard]] Result<void> deliver_all(node::Engine& engine);
  [[nodiscard]] Task<void> offer(const Context& context, node::CallUpdate update);
  [[nodiscard]] Task<std::optional<node::CallUpdate>> take(World& world);

  const Sink sink_;
  std::stop_source stop_;
  std::stop_callback<std::function<void()>> on_stop_;
  std::stop_callback<std::function<void()>> on_callers_stop_;
  // Accessed only on the engine thread.
  std::optional<node::CallUpdate> pending_;
  bool has_output_ = false;
  bool has_ended_ = false;
  ConditionVariable changed_;
};

}  // namespace godwit::library
