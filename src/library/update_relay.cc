#include "library/update_relay.h"

#include <exception>

namespace godwit::library {

CallStreams UpdateRelay::streams() {
  return {.emit = std::bind_front(&UpdateRelay::offer, this),
          .restart = [this] { return !has_output_; },
          .stop = stop_.get_token()};
}

Result<void> UpdateRelay::deliver_all(node::Engine& engine) {
  Result<void> delivered;
  std::exception_ptr thrown;
  // `take` cannot fail, because its context never ends.
  while (const auto update = run_unadmitted(engine, take(engine.world())).value()) {
    try {
      if (delivered && !thrown) delivered = sink_(*update);
    } catch (...) {
      thrown = std::current_exception();
    }
    if (!delivered || thrown) stop_.request_stop();
  }
  if (thrown) std::rethrow_exception(thrown);
  return delivered;
}

Task<void> UpdateRelay::offer(const Context& context, node::CallUpdate update) {
  GODWIT_CO_CHECK(co_await changed_.wait_until(context, [this] { return !pending_; }));
  has_output_ = has_output_ || !update.data.empty() || !update.findings.empty();
  pending_ = std::move(update);
  changed_.notify_all();
  co_return Result<void>();
}

/// Returns the next update, or nullopt once the call has ended.
Task<std::optional<node::CallUpdate>> UpdateRelay::take(World& world) {
  const auto is_ready = [this] { return pending_ || has_ended_; };
  GODWIT_CO_CHECK(co_await changed_.wait_until(Context(world), is_ready));
  changed_.notify_all();
  co_return std::exchange(pending_, std::nullopt);
}

}  // namespace godwit::library
