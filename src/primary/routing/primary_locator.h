#pragma once

#include "primary/failover/primary_monitor.h"

namespace godwit::primary {

/// Makes client calls wait for a serving primary, and decides which failed calls are retried.
/// Thread safety: engine executor only.
class PrimaryLocator {
 public:
  /// All arguments must outlive this object.
  PrimaryLocator(const LocalNode& node, PrimaryLease& lease, const PrimaryMonitor& monitor)
      : node_(node), role_(node.role), lease_(lease), monitor_(monitor) {}

  /// Waits for a serving primary, throughout a switchover or for the duration of a failover.
  /// Errors: unavailable, cancelled, timed_out.
  [[nodiscard]] Task<PrimaryLocation> until_serving(const Context& context);
  /// Returns true if a call that failed at the primary of `epoch` should be retried. If the primary
  /// still responds, the error stands. Otherwise waits for the primary to recover or be replaced.
  [[nodiscard]] asio::awaitable<bool> should_retry(const Context& context, const Error& error,
                                                   std::uint32_t epoch);

 private:
  const LocalNode& node_;
  PrimaryRole& role_;
  PrimaryLease& lease_;
  const PrimaryMonitor& monitor_;
};

}  // namespace godwit::primary
