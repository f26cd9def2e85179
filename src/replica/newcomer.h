#pragma once

#include <map>
#include <string>
#include <vector>

#include "replica/peer.h"

namespace godwit::replica {

/// Decides when a new replica may count toward a quorum. A replica that is new or has lost its
/// state may have acknowledged writes that it no longer holds. Its response therefore counts only
/// if all other replicas respond too, until both of these have happened:
/// 1. Its store has been compared with its catalog, and all peers have read its feed, so that their
///    feeds report any deletes that it missed.
/// 2. It has read each peer's feed up to that peer's position at the time of step 1.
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
  /// The position in a peer's change feed that the new replica must reach (condition 2 above).
  struct Goal {
    catalog::ReplicaId peer_id = 0;
    catalog::FeedPosition position = 0;
    catalog::VersionVector clock;
  };
  catalog::ReplicaId id_ = 0;               ///< the new replica's ID
  catalog::FeedPosition own_feed_end_ = 0;  ///< the end of its feed when its store was compared
  std::map<const Peer*, Goal> goals_;
};

}  // namespace godwit::replica
