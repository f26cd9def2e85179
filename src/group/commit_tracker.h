#pragma once

#include <map>
#include <string>
#include <unordered_map>
#include <vector>

#include <algorithm>
#include "group/replica_set.h"
#include "world/condition.h"

namespace godwit::group {

/// The targets whose acknowledgements count for a write of the primary.
struct Voters {
  std::vector<const replica::Peer*> targets;
  std::size_t needed = 0;  ///< acknowledgements that commit the write; may exceed `targets.size()`

  bool operator==(const Voters&) const = default;
};

/// Returns the voters in `mode`. In the group's own mode, they are the stores that the roster
/// counts. A write that asks for another mode waits for the stores that are behind as well, except
/// that `sync` omits paused stores and a former primary. See also `may_acknowledge`.
[[nodiscard]] Voters voters_of(const ReplicaSet& replicas, const Member& primary, Mode mode);

/// Returns a lower bound of the position up to which `target` has applied the primary's feed.
[[nodiscard]] catalog::FeedPosition applied_position(const ReplicaSet& replicas,
                                                     const Member& primary,
                                                     const replica::Peer& target);

/// Knows which changes of a primary are committed, that is, held by as many stores as the group's
/// mode requires. A change is identified by its key and its position in the primary's change feed.
/// A key and its older versions are committed together.
///
/// The durable evidence is the position up to which each target has applied the feed, so this class
/// needs no recovery after a restart or a promotion. Those positions lag, so the class also
/// remembers the acknowledgements of recently written keys.
///
/// Targets in initial sync are required to hold only those recently written keys. Otherwise a
/// bucket with existing objects would be unreadable until the first copy is complete.
/// Thread safety: engine executor only.
class CommitTracker {
 public:
  /// All arguments must outlive this object.
  CommitTracker(World& world, const ReplicaSet& replicas) : world_(world), replicas_(replicas) {}

  /// Returns true if reads must return only committed versions: the group has a primary, and its
  /// mode is not `async`.
  [[nodiscard]] bool is_enabled() const;
  /// Returns the stores whose acknowledgements commit a write. Unless `is_enabled`, only
  /// protections are committed, and any one target suffices.
  [[nodiscard]] Voters voters(const Member& primary) const;

  /// Runs `acks`, which waits for the acknowledgements of the current state of `key` and of its
  /// history, and returns its result. After a success, that state counts as committed.
  [[nodiscard]] Task<Receipt> track(const Context& context, const Member& primary,
                                    const std::string& key, Task<Receipt> acks);
  /// Returns true if the change of `key` at `position`, or a later change of `key`, is committed.
  [[nodiscard]] bool is_committed(const Member& primary, const std::string& key,
                                  catalog::FeedPosition position);
  /// Returns a position up to which enough targets hold all changes of `key` and of its history.
  [[nodiscard]] catalog::FeedPosition committed_position(const Member& primary,
                                                         const std::string& key);

  /// Returns a position up to which all changes of all keys are committed.
  [[nodiscard]] catalog::FeedPosition committed_position(const Member& primary) {
    return updated_feed(primary).committed;
  }

  /// Returns true while a call of `track` for `key` is in flight.
  [[nodiscard]] bool is_committing(const Member& primary, const std::string& key);
  /// Notified whenever a call of `track` ends.
  [[nodiscard]] ConditionVariable& finished() { return finished_; }

 private:
  struct RecentKey {
    catalog::FeedPosition written = 0;    ///< the latest change that was tracked
    catalog::FeedPosition committed = 0;  ///< the latest change that was acknowledged
    std::size_t in_flight = 0;            ///< calls of `track`
  };
  /// The knowledge about one store's change feed.
  struct Feed {
    /// All changes up to here are committed. Does not decrease when a lagging target joins.
    catalog::FeedPosition committed = 0;
    /// Like `committed`, but without the changes that count only because no target is required.
    catalog::FeedPosition shared = 0;
    std::unordered_map<std::string, RecentKey> recent;
    std::size_t next_eviction = 0;  ///< the size of `recent` at which `evict` runs
  };

  [[nodiscard]] Feed& updated_feed(const Member& primary);
  [[nodiscard]] catalog::FeedPosition applied_by(const Voters& voters, const Member& primary) const;
  static void evict(Feed& feed);

  World& world_;
  const ReplicaSet& replicas_;
  std::map<const Member*, Feed> feeds_;
  ConditionVariable finished_;
};

}  // namespace godwit::group
