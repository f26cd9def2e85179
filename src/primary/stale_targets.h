#pragma once

#include <optional>
#include <string>

#include "primary/takeover.h"
#include "world/key_locks.h"

namespace godwit::primary {

/// Maintains GroupState::behind, the stores that must not be promoted automatically. For example:
///
///   t=0  An operator revokes an access key. The only target is unreachable.
///   t=1  The primary records the target as behind, and then acknowledges the revocation.
///   t=9  The target returns and copies the revocation. The primary records that too.
///
/// A failover also puts the former primary behind. Thread safety: engine executor only.
class StaleTargets {
 public:
  /// All arguments must outlive this object.
  StaleTargets(const LocalNode& node, const PrimaryLease& lease, Takeover& takeover)
      : node_(node), lease_(lease), takeover_(takeover) {}

  /// Records that all targets are behind, until they have the writes that `primary` has begun.
  /// Errors: coordinator errors; unavailable if `primary` has been replaced.
  [[nodiscard]] Task<void> record(const Context& context, const Member& primary);

  /// Releases the targets that have caught up, until `context` ends.
  [[nodiscard]] asio::awaitable<void> run(Context context);

 private:
  [[nodiscard]] Task<void> release(const Context& context, const Member& primary);
  [[nodiscard]] GroupState released(GroupState state);

  const LocalNode& node_;
  const PrimaryLease& lease_;
  Takeover& takeover_;
  KeyLocks changing_{node_.world};      ///< serialises this object's changes of the group state
  std::optional<std::uint32_t> epoch_;  ///< the epoch that `missed_` describes
  catalog::VersionVector missed_;       ///< the writes that a target needs for its release
  bool is_release_in_doubt_ = false;    ///< a failed release can still take effect
};

}  // namespace godwit::primary
