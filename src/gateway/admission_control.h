#pragma once

#include <memory>

#include "gateway/s3_error.h"
#include "transfer/incoming.h"
#include "world/budget.h"

namespace godwit::gateway {

/// Admission control for request and response bodies, which move at the client's pace.
///
/// Each streaming body holds a store connection, and a store has 256 for reads and 256 for writes.
/// Slow clients must leave some free for small requests, replication and health checks; a failed
/// health check could trigger a failover. Use only on the event loop thread.
class AdmissionControl {
 public:
  using Share = std::unique_ptr<Budget::Share>;
  static constexpr Bytes kMaxStreams = 160;
  static constexpr Bytes kMaxBufferedBytes = 256 * kMiB;
  /// Bodies up to this size bypass these limits: the connection limit bounds their total memory.
  static constexpr Bytes kMaxExemptSize = 64 * kKiB;

  explicit AdmissionControl(World& world) : world_(world) {}

  /// Reserves memory to buffer a small PUT body, so that the write can be retried on another store.
  /// For other bodies, reserves one of the limited upload streams. Errors: SlowDown.
  [[nodiscard]] S3Task<Share> for_put(transfer::Incoming& body) {
    const Bytes size = body.size.value_or(transfer::kMaxBufferedBody);
    if (size <= kMaxExemptSize) co_return Share();
    Share memory =
        size < transfer::kMaxBufferedBody ? buffered_.take_now(size, kMaxBufferedBytes) : nullptr;
    if (memory) co_return memory;
    body.may_buffer = false;
    co_return co_await for_upload();
  }
  /// Reserves one of the limited concurrent uploads, waiting up to 10 s. Errors: SlowDown.
  [[nodiscard]] S3Task<Share> for_upload() {
    GODWIT_CO_TRY(Share stream, co_await uploads_.take(world_, 1, kMaxStreams));
    co_return stream;
  }
  /// Counts a download against the limit. Never waits, because the caller holds a store connection.
  [[nodiscard]] S3Result<Share> for_download() {
    if (Share stream = downloads_.take_now(1, kMaxStreams)) return stream;
    return refuse(kSlowDown, "too many large objects are being read");
  }

 private:
  World& world_;
  Budget buffered_;
  Budget uploads_;
  Budget downloads_;
};

}  // namespace godwit::gateway
