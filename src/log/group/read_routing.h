#pragma once

#include "godwit/operations.h"
#include "log/primary/replica_set.h"

namespace godwit::log {

/// Chooses the store that serves a body. The row always comes from the primary's catalog, and a
/// body is immutable, so no choice can make a read stale. Thread safety: engine executor only.
class ReadRouter {
 public:
  /// `stores` must outlive this object. `region` is that of the process.
  ReadRouter(ReplicaSet& stores, ReadPreference preference, std::string region)
      : stores_(stores), preference_(preference), region_(std::move(region)) {}

  /// Returns the targets to ask before the primary, in order.
  [[nodiscard]] std::vector<Peer*> targets_for(const ReadOptions& options);
  /// Returns true if the primary must not serve the body.
  [[nodiscard]] bool excludes_primary(const ReadOptions& options) const {
    return options.preference.value_or(preference_) == ReadPreference::secondary_only;
  }

 private:
  ReplicaSet& stores_;
  const ReadPreference preference_;
  const std::string region_;
  std::size_t turn_ = 0;
};

}  // namespace godwit::log
