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
/// Example: S and F acknowledged `plan` while N was down. S loses its disk and F hangs. Neither S
/// nor N has `plan`, so they must not form a quorum. When F recovers, S reads F's feed.
/// Thread safety: engine executor only.
class Newcomer {
 public:
  /// Records that the store has been compared with the catalog.
  void record_comparison(const catalog::ReplicaState& self);
  /// Describes the first unmet condition, naming the peer. Returns "" if the replica may vote.
  [[nodiscard]] std::string missing(const catalog::ReplicaState& self,
                                    const std::vector<Peer*>& peers);

 private:
  /// The end of a peer's feed at the time when the peer had read the new replica's feed.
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
