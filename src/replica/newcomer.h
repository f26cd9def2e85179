#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "replica/peer.h"

namespace godwit::replica {

/// A replica that is new, or that has lost what it knew, may have acknowledged writes that it does
/// not know any more. So its answer counts in a quorum only where all others have answered too,
/// until
/// 1. its store is compared, and all others have read its feed: then theirs tell what was removed;
/// 2. it has read the feeds of all others, up to where they were then.
/// Worked example: S and F have acknowledged `plan`, and N was away. S loses its disk, and F hangs:
/// S and N know of no plan, and two of three are no quorum. Once F answers S reads its feed.
/// Concurrency: engine executor.
class Newcomer {
 public:
  /// The catalog knows what the store has.
  void note_compared(const catalog::ReplicaState& self);
  /// What has not happened yet, by the first of `peers` that it waits for; "": it may vote.
  [[nodiscard]] std::string missing(const catalog::ReplicaState& self,
                                    const std::vector<Peer*>& peers);

 private:
  /// How far a feed went, when its replica had read the newcomer's.
  struct Goal {
    catalog::ReplicaId of = 0;
    catalog::FeedPosition position = 0;
    catalog::Clock clock;
  };
  catalog::ReplicaId id_ = 0;      ///< of the newcomer
  catalog::FeedPosition own_ = 0;  ///< the end of its feed when its store was compared
  std::map<const Peer*, Goal> goals_;
};

}  // namespace godwit::replica
