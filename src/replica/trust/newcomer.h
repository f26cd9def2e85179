#pragma once

#include <map>
#include <string>
#include <vector>

#include "replica/state/feed_goal.h"
#include "replica/state/peer.h"

namespace godwit::replica {

/// Decides when a new replica may count toward a quorum. A replica that is new or has lost its
/// state may have lost writes that it acknowledged. The new replica's response therefore counts
/// only if all other replicas respond too, until both of these conditions hold:
/// 1. The store has been compared with the catalog, and all peers have read the new replica's
///    change feed, so that the peers' feeds report any deletes that the new replica missed.
/// 2. The new replica has read each peer's feed up to the peer's position at the time of step 1.
/// Example: stores A and B acknowledged a write while C was down. A loses its disk and B hangs. A
/// and C both lack the write, so they must not form a quorum until A has caught up with B.
/// Thread safety: engine executor only.
class Newcomer {
 public:
  /// Records that the store has been compared with the catalog.
  void record_comparison(const catalog::ReplicaState& self);
  /// Describes the first unmet condition, naming the peer. Returns "" if both conditions are met.
  [[nodiscard]] std::string missing(const catalog::ReplicaState& self,
                                    const std::vector<Peer*>& peers);

 private:
  catalog::ReplicaId id_ = 0;               ///< the new replica's ID
  catalog::FeedPosition own_feed_end_ = 0;  ///< end of its change feed after the store comparison
  std::map<const Peer*, FeedGoal> goals_;
};

}  // namespace godwit::replica
