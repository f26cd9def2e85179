#pragma once

#include <algorithm>
#include <chrono>

#include "godwit/types.h"

namespace godwit::log {

/// The bytes that may be in flight to a target at first.
inline constexpr Bytes kInitialWindow = 256 * kKiB;

/// Returns the next window, after a message has taken `latency` with `load` bytes in flight.
///
/// By Little's law, the link carries `load / latency`. The window is what the link carries in a
/// second, so that neither a message nor a heartbeat waits in a queue until its timeout.
[[nodiscard]] constexpr Bytes next_window(Bytes window, Bytes load, Duration latency) {
  constexpr std::chrono::duration<double> kQueueTime = std::chrono::seconds(1);
  const double ratio = kQueueTime / std::max<Duration>(latency, std::chrono::milliseconds(1));
  const auto carried = static_cast<Bytes>(static_cast<double>(load) * ratio);
  // A small load says little about the link, and so only a slow response shrinks the window.
  const Bytes next =
      ratio < 1 ? std::min(window, carried) : std::clamp(carried, window, 2 * window);
  return std::clamp<Bytes>(next, 64 * kKiB, 16 * kMiB);
}

}  // namespace godwit::log
