#pragma once

#include <map>
#include <optional>

#include "group/replica_set.h"

namespace godwit::group {

/// Advances each local replica's initial sync (see CatchUp), and measures its progress.
/// Thread safety: engine executor only.
class InitialSync {
 public:
  /// All arguments must outlive this object.
  InitialSync(World& world, const ReplicaSet& replicas) : world_(world), replicas_(replicas) {}

  /// Calls CatchUp::advance for each replica, and sets Member::sync_progress. Errors: catalog
  /// errors.
  [[nodiscard]] Task<void> update();
  /// Calls `update` whenever a sync may have advanced, until `context` is cancelled.
  [[nodiscard]] asio::awaitable<void> run(Context context);
  /// Starts the initial sync of a store that was just added, even if the store was in the group
  /// before. Errors: catalog errors.
  [[nodiscard]] Task<void> restart(Member& member);

 private:
  /// The measurements of one replica's sync.
  struct Attempt {
    std::optional<MonoTime> begun = {};  ///< when `first` was measured; absent: not syncing
    SyncProgress first = {};             ///< the baseline for the copy rate
    std::uint64_t put_back = 0;          ///< ReplicaStatus::put_back before the store was emptied
  };

  void measure(Member& member);

  World& world_;
  const ReplicaSet& replicas_;
  std::map<const Member*, Attempt> attempts_;
  ConditionVariable restarted_;
};

}  // namespace godwit::group
