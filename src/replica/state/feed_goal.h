#pragma once

#include "catalog/rows.h"

namespace godwit::replica {

/// The end of a peer's change feed at one moment. A replica that must catch up with the peer aims
/// for this fixed goal, because the actual end keeps moving under constant writes.
struct FeedGoal {
  catalog::ReplicaId feed = 0;  ///< the peer's ID, or 0 without a goal; a new ID needs a new goal
  catalog::FeedPosition end = 0;
  catalog::VersionVector clock = {};  ///< the writes that the feed includes up to `end`
  bool is_partial = false;  ///< the peer was in initial sync, so the feed lists only some objects

  /// Returns the goal for the state that a peer has reported.
  [[nodiscard]] static FeedGoal of(const catalog::ReplicaState& peer) {
    return {peer.id, peer.last, peer.clock, peer.stage != catalog::SyncStage::synced};
  }
};

}  // namespace godwit::replica
