#pragma once

#include "primary/routing/primary_locator.h"

namespace godwit::primary {

/// Sends a write to the primary's node, with the epoch and a deadline for WriteFence to check.
///
/// A write without a response may still be in a socket or a queue. It is never sent again, and its
/// failure is reported only when the write can no longer replace a later write of the client: after
/// the deadline, or once the epoch has ended. For example:
///
///   t=0  This node forwards k=old, valid in epoch 1 until t=3. A proxy holds the request.
///   t=1  The connection is reset. A failure reported now would let k=new overtake k=old.
///   t=3  This node reports the failure. The client writes k=new, which is acknowledged.
///   t=9  The proxy delivers k=old, and the primary rejects it.
///
/// Thread safety: engine executor only.
class WriteForwarder {
 public:
  /// All arguments must outlive this object.
  WriteForwarder(const LocalNode& node, PrimaryLease& lease, PrimaryLocator& locator)
      : node_(node), role_(node.role), lease_(lease), locator_(locator) {}

  /// Sends `write` once. `retries` is the number of earlier attempts, each of which extends the
  /// deadline. Cancelling `context` also ends the wait after a lost response.
  /// REQUIRES: `primary` is the current primary's node, and has responded to a heartbeat.
  [[nodiscard]] asio::awaitable<WriteAttempt> forward(const Context& context, OtherNode& primary,
                                                      group::ClientWrite& write, int retries);

 private:
  [[nodiscard]] Task<WriteAttempt> send(const Context& context, OtherNode& primary,
                                        group::ClientWrite& write, MonoTime expiry);

  const LocalNode& node_;
  PrimaryRole& role_;
  PrimaryLease& lease_;
  PrimaryLocator& locator_;
};

/// Returns the time that a forwarded write is given to reach the primary and lock its key. The
/// primary buffers the beginning of the body first, so the time depends on the body's size.
[[nodiscard]] Duration time_to_start(const group::ClientWrite& write, int retries);

}  // namespace godwit::primary
