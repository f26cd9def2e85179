#pragma once

#include <memory>

#include "store/store.h"
#include "world/context.h"

namespace godwit::sim {

/// Returns a rate in bytes per second.
[[nodiscard]] constexpr Bytes megabits(Bytes per_second) { return per_second * 1'000'000 / 8; }

/// One direction of the line between two sites. A link has a rate, and counts its bytes.
///
/// The link sends packets in the order of their arrival, and a transfer queues its next packet only
/// when its previous packet has left. Concurrent transfers therefore get equal shares of the rate,
/// as TCP connections do, and a short message waits for one packet of each other transfer.
/// Concurrency: engine executor.
class Link {
 public:
  static constexpr Bytes kPacketSize = 4 * kKiB;

  /// `world` is the shared world. REQUIRES: `bytes_per_second` is positive.
  Link(World& world, Bytes bytes_per_second) : world_(world), rate_(bytes_per_second) {}
  Link(Link&&) = delete;

  /// Waits until `size` bytes have left. The caller adds the latency. Errors: those of `context`.
  [[nodiscard]] Task<void> carry(const Context& context, Bytes size);
  /// Returns the bytes that the link has accepted so far.
  [[nodiscard]] Bytes carried() const { return carried_; }
  [[nodiscard]] Bytes bytes_per_second() const { return rate_; }

 private:
  World& world_;
  const Bytes rate_;
  MonoTime idle_from_{};
  Bytes carried_ = 0;
};

/// Wraps a store at another site, so that its requests cross `out` and its responses cross `back`.
/// A body crosses while its receiver reads it, and a copy within the store does not cross. Both
/// links must outlive the store.
[[nodiscard]] std::unique_ptr<Store> across_links(std::unique_ptr<Store> inner, Link& out,
                                                  Link& back);

}  // namespace godwit::sim
