#pragma once

#include "primary/role/primary_lease.h"

namespace godwit::primary {

/// Guards one attempt at a write on the primary's node. The write may wait for any length of time
/// on its way to the store, or the process may be frozen, so the fence is checked at two stages:
///
/// - Once the key is locked, the deadline must not have passed. Later writes of the key at this
///   primary now queue behind this write, so a streamed body may take as long as it needs.
/// - At both stages, this node must still serve in the epoch in which the attempt began. The write
///   is stamped with that epoch, so writes at any later primary replace it.
///
/// Thread safety: engine executor only.
class WriteFence {
 public:
  /// Guards `write` during the lifetime of this object, which all references must outlive.
  WriteFence(const LocalNode& node, const PrimaryLease& lease, group::ClientWrite& write,
             MonoTime deadline);
  WriteFence(WriteFence&&) = delete;
  ~WriteFence() { write_.guard = nullptr; }

  /// Returns true if the fence has stopped the write.
  [[nodiscard]] bool has_rejected() const { return has_rejected_; }
  /// Returns true if the write has passed the fence. Until then, the write has had no effect, and
  /// no byte of a streamed body has been consumed.
  [[nodiscard]] bool has_started() const { return has_started_; }

 private:
  [[nodiscard]] Result<void> check(replica::WriteStage stage) const;

  const LocalNode& node_;
  const PrimaryLease& lease_;
  group::ClientWrite& write_;
  const std::uint32_t epoch_;
  const MonoTime deadline_;
  bool has_rejected_ = false;
  bool has_started_ = false;
};

/// Returns the deadline for the start of a write that the permit of `context` sets, if any.
[[nodiscard]] inline MonoTime latest_start(const Context& context) {
  return context.permit() == nullptr ? kNoDeadline : context.permit()->deadline();
}

/// Returns `guard` for a further step of an operation that has already met its deadline.
[[nodiscard]] replica::WriteGuard later_step(replica::WriteGuard guard);

/// Returns the error for a write that was routed in an epoch that has ended.
[[nodiscard]] Error primary_changed();

}  // namespace godwit::primary
