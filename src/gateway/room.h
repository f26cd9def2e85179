#pragma once

#include <memory>

#include "gateway/s3_error.h"
#include "transfer/incoming.h"
#include "world/budget.h"

namespace godwit::gateway {

/// What bodies take while their clients send or read them, each at its own pace.
///
/// One that streams holds a connection to a store. There are 256 to each for reads, and as many for
/// writes: slow clients must leave some for the small bodies of others, for copies, and for health
/// checks, whose failure would move the primary.
/// Concurrency: the groups' executor.
class Room {
 public:
  using Share = std::unique_ptr<Budget::Share>;
  static constexpr Bytes kMostStreams = 160;
  static constexpr Bytes kMostHeld = 256 * kMiB;
  /// No larger one waits for anything: `max_connections` bounds those.
  static constexpr Bytes kSmall = 64 * kKiB;

  explicit Room(World& world) : world_(world) {}

  /// For the body of an object: memory where it is small enough and there is some, for a group can
  /// put what it holds at another store; else it streams. Refused: SlowDown.
  [[nodiscard]] Step<Share> for_put(transfer::Incoming& body) {
    const Bytes size = body.size.value_or(transfer::kHeldBody);
    if (size <= kSmall) co_return Share();
    Share memory = size < transfer::kHeldBody ? held_.take_now(size, kMostHeld) : nullptr;
    if (memory) co_return memory;
    body.may_be_held = false;
    co_return co_await for_upload();
  }
  /// For a body that streams to a store. Waits some seconds for its turn. Refused: SlowDown.
  [[nodiscard]] Step<Share> for_upload() {
    GODWIT_CO_TRY(Share stream, co_await uploads_.take(world_, 1, kMostStreams));
    co_return stream;
  }
  /// For one that streams from a store. It has its connection already, so it cannot wait.
  [[nodiscard]] OrRefused<Share> for_download() {
    if (Share stream = downloads_.take_now(1, kMostStreams)) return stream;
    return refuse(kSlowDown, "too many large objects are being read");
  }

 private:
  World& world_;
  Budget held_;
  Budget uploads_;
  Budget downloads_;
};

}  // namespace godwit::gateway
