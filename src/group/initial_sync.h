#pragma once

#include <limits>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "group/replica_set.h"

namespace godwit::group {

/// Tracks each local replica's initial sync: the first complete copy of the group's objects.
///
/// A replica has *synced* (ReplicaState::has_synced, durable) once it has scanned its own store and
/// has applied the change feed of its sources, up to where each feed ended after the source's scan.
/// The sources are, in order of preference:
/// 1. a replica that has synced, and the primary if it is one of them;
/// 2. the *seed*, which is the first primary of a new group. The seed itself has no sources, and
///    remains the seed even if it is demoted before it has scanned its existing objects. The group
///    counts as new only if etcd says so, or if every node has reported that it has not synced;
/// 3. all other replicas.
///
/// Until then, the replica cannot tell an absent key from a key that it has not copied yet.
/// Thread safety: engine executor only.
class InitialSync {
 public:
  /// All arguments must outlive this object.
  InitialSync(World& world, const ReplicaSet& replicas) : world_(world), replicas_(replicas) {}

  /// Sets Member::lacks_keys and Member::sync_progress, and records each completed sync durably.
  /// Errors: catalog errors.
  [[nodiscard]] Task<void> update();
  /// Calls `update` whenever a sync may have advanced, until `context` is cancelled.
  [[nodiscard]] asio::awaitable<void> run(Context context);
  /// Starts the initial sync of a store that was just added, even if the store was in the group
  /// before. Errors: catalog errors.
  [[nodiscard]] Task<void> restart(Member& member);

 private:
  /// The position in a source's change feed that a replica must reach.
  struct Goal {
    catalog::ReplicaId feed = 0;
    catalog::FeedPosition end = 0;
    bool is_partial = false;  ///< the source had not synced, so its feed lists only some objects
  };
  /// The state of one replica's sync.
  struct Attempt {
    std::map<const Follower*, Goal> goals = {};
    std::optional<MonoTime> begun = {};  ///< when `first` was measured; absent: not syncing
    SyncProgress first = {};             ///< the baseline for the copy rate
    std::uint64_t put_back = 0;          ///< ReplicaStatus::put_back before the store was emptied
  };

  [[nodiscard]] Task<void> advance(Member& member);
  [[nodiscard]] bool has_reached_goal(const Follower& source);
  void measure(Member& member);

  World& world_;
  const ReplicaSet& replicas_;
  std::map<const Member*, Attempt> attempts_;
  ConditionVariable restarted_;
};

/// Returns true if the catalog of `member` lists every existing object that its store contributes.
[[nodiscard]] bool is_scanned(const ReplicaSet& replicas, const Member& member);

/// Returns the progress of `store`, a local or remote replica, if it is in initial sync or is being
/// refilled after it was emptied. Returns nullopt otherwise, or if its node has never responded.
[[nodiscard]] std::optional<SyncProgress> sync_progress_of(const ReplicaSet& replicas,
                                                           const replica::Peer& store);

/// The result of `fetch_uncopied`.
enum class Fetched : std::uint8_t { nothing, object, too_large };

/// Copies `key` to `member` ahead of the initial sync, unless its catalog knows the key already or
/// the object is larger than `max_size`. After any result but `too_large`, a key that `member`
/// lacks does not exist.
/// Errors: unavailable if no source can supply the object or confirm that there is none.
[[nodiscard]] Task<Fetched> fetch_uncopied(const Context& context, const ReplicaSet& replicas,
                                           const Member& member, const std::string& key,
                                           Bytes max_size = std::numeric_limits<Bytes>::max());

/// Checks that `member` has every key. Waits briefly, which suffices for a new, nearly empty group.
/// Errors: unavailable.
[[nodiscard]] Task<void> until_listable(const Context& context, const Member& member);

}  // namespace godwit::group
