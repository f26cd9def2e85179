#pragma once

#include <map>

#include "replica/state/replica_core.h"

namespace godwit::replica {

/// Drops the catalog rows of deleted keys (tombstones) once all peers have read them.
///
/// A tombstone that carries an epoch stays longer, because a peer's write of an earlier epoch may
/// still be queued or in flight to this replica. A peer that has read the tombstone offers no such
/// write any more. The collector therefore asks each peer for the end of its change feed, and keeps
/// the tombstone until this replica has applied every feed up to that end.
/// Thread safety: engine executor only; one call at a time.
class TombstoneCollector {
 public:
  explicit TombstoneCollector(ReplicaCore& core) : core_(core) {}

  /// Runs one round, in small catalog batches. After a few seconds, leaves the rest to the next
  /// round. Contacts the peers only if a tombstone with an epoch is waiting.
  /// Errors: catalog errors; the errors of Peer::read_feed.
  [[nodiscard]] Task<void> collect(const Context& context);

 private:
  [[nodiscard]] Task<catalog::FeedPosition> drop(const Context& context,
                                                 const std::vector<catalog::ReplicaId>& peers);
  [[nodiscard]] bool has_reached_goal() const;
  [[nodiscard]] Task<void> set_goal(const Context& context, catalog::FeedPosition position);

  ReplicaCore& core_;
  catalog::FeedPosition next_ = 0;  ///< where the last round has stopped; 0 if it was complete
  /// No write of an earlier epoch can arrive for the tombstones up to this position.
  catalog::FeedPosition settled_ = 0;
  catalog::FeedPosition goal_ = 0;  ///< the next value of `settled_`
  /// While set-aside writes hold the tombstones, the archive is listed less and less often.
  Duration review_pause_{};
  MonoTime next_review_{};
  /// The end of each peer's change feed, requested after the peer had read up to `goal_`.
  std::map<catalog::ReplicaId, catalog::FeedPage> feed_ends_;
};

}  // namespace godwit::replica
