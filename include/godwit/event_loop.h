#pragma once

#include <memory>

namespace godwit {

/// A thread that runs the non-blocking work of one or more stores. By default each store creates
/// its own. Sharing a loop among mostly idle stores saves memory and wake-ups; busy stores on one
/// loop slow each other down.
class EventLoop;

/// Starts an event loop. The thread exits when the last reference to the loop is released.
[[nodiscard]] std::shared_ptr<EventLoop> make_event_loop();

}  // namespace godwit
