#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "world/signal.h"
#include "world/world.h"

namespace godwit::transfer {

/// How a transfer ended.
enum class TransferResult : std::uint8_t { ok, failed, throttled };

/// The bounds of the adaptive limit on concurrent transfers. Equal bounds make the limit fixed.
struct SlotBounds {
  std::size_t min = 1;  ///< > 0
  std::size_t max = 1;
};

/// Limits the number of concurrent transfers, to a fixed or an adaptive value.
///
/// The adaptive limit rises while throughput improves, steps back when it does not, probes again
/// periodically, and halves when the service throttles. Use only on the event loop thread.
class Slots {
 public:
  static constexpr std::size_t kInitialLimit = 8;  ///< initial value of an adaptive limit
  /// Each transfer may buffer 0.5 MiB, so all transfers together stay within 64 MiB.
  static constexpr std::size_t kMaxSlots = 128;

  Slots(World& world, std::optional<std::size_t> fixed);
  /// The limit starts at `bounds.min`.
  Slots(World& world, SlotBounds bounds);

  [[nodiscard]] bool try_acquire();
  [[nodiscard]] asio::awaitable<void> acquire();
  /// Releases a slot and records the transfer's result.
  void release(TransferResult result, Bytes bytes);
  [[nodiscard]] std::size_t limit() const { return limit_; }
  /// Changes the bounds. Slots in use are not revoked.
  void bound(SlotBounds bounds);

 private:
  void observe(Bytes bytes);
  void back_off();
  void close_window(double work_per_second);

  World& world_;
  Signal free_;
  SlotBounds bounds_;
  std::size_t limit_;
  std::size_t used_ = 0;
  // The current window for measuring throughput at one limit.
  MonoTime window_start_;
  std::size_t window_count_ = 0;
  double window_work_ = 0;
  // State of the hill-climbing search for the concurrency limit with the best throughput.
  double best_ = 0;
  std::size_t before_climb_ = 0;  // the limit to fall back to
  std::size_t rest_windows_ = 0;
};

}  // namespace godwit::transfer
