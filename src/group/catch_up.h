#pragma once

#include <limits>
#include <map>
#include <string>
#include <vector>

#include "replica/replica.h"
#include "replica/state/feed_goal.h"

namespace godwit::group {

class Follower;
class ReplicaSet;
struct Member;

/// The result of CatchUp::ensure_key.
enum class Fetched : std::uint8_t { nothing, object, too_large };

/// Brings one local replica (the member) up to date: tracks a goal in each source's change feed,
/// and copies the keys that a request needs ahead of the feeds. A new primary must also catch up
/// with the stores of the previous epoch, for which primary/role/takeover.h has the same `ensure`
/// calls.
///
/// The member has *synced* (durably) once it has scanned its own store, and has applied each
/// source's feed up to where that feed ended after the source's scan. Until then, the member cannot
/// tell an absent key from an uncopied key. The sources are, in order of preference:
/// 1. a replica that has synced, and the primary if it is one of them;
/// 2. the *seed*, which is the first primary of a new group. The seed itself has no sources, and
///    remains the seed even if it is demoted before it has scanned its existing objects. The group
///    counts as new only if etcd says so, or if every node has reported that it has not synced;
/// 3. all other replicas.
///
/// Errors of all calls: those of the catalog and of Follower::replicate_now.
/// Thread safety: engine executor only.
class CatchUp {
 public:
  /// All arguments must outlive this object.
  CatchUp(World& world, ReplicaSet& replicas, Member& member)
      : world_(world), replicas_(replicas), member_(member) {}

  /// Checks the goals, updates Member::lacks_keys, and records a completed sync durably.
  [[nodiscard]] Task<void> advance();
  /// Forgets the goals, and starts a new initial sync.
  [[nodiscard]] Task<void> restart();
  /// Sets Member::sync_progress.
  void measure();

  /// Copies `key` ahead of the initial sync, unless the catalog knows the key already or the object
  /// is larger than `max_size`. After any result but `too_large`, a missing key does not exist.
  /// Errors: also unavailable if no source can supply the object or confirm that there is none.
  [[nodiscard]] Task<Fetched> ensure_key(const Context& context, const std::string& key,
                                         Bytes max_size = std::numeric_limits<Bytes>::max());
  /// Checks that the member has every key. Waits briefly, which suffices for a nearly empty group.
  /// Errors: unavailable.
  [[nodiscard]] Task<void> ensure_range(const Context& context);
  /// Copies the versions that `write` depends on. REQUIRES: WritePath has locked the key.
  [[nodiscard]] Task<void> ensure_write(const Context& context, const replica::ClientWrite& write);
  /// Copies the record and the parts of `upload` that the member lacks, as after a failover.
  /// Errors: also not_found if no store has one of them; unavailable if an unavailable store might.
  [[nodiscard]] Task<void> ensure_upload(const Context& context, const transfer::Uploaded& upload);
  /// Copies `key` from `sources` until the member has seen the write `version` (a read repair).
  [[nodiscard]] Task<void> ensure_version(const Context& context, const std::string& key,
                                          catalog::Dot version,
                                          const std::vector<replica::Peer*>& sources);

 private:
  /// The measurement from which the copy rate is computed.
  struct Baseline {
    std::optional<MonoTime> time = {};  ///< absent: not syncing
    SyncProgress progress = {};
    std::uint64_t put_back = 0;  ///< ReplicaStatus::put_back before the store was emptied
  };

  [[nodiscard]] bool has_reached_goal(const Follower& source);
  [[nodiscard]] Task<void> copy_local_changes(const Context& context, const std::string& key);

  World& world_;
  ReplicaSet& replicas_;
  Member& member_;
  std::map<const Follower*, replica::FeedGoal> goals_;
  Baseline baseline_;
};

/// Advances and measures the initial sync of each local replica. Errors: those of the catalogs.
[[nodiscard]] Task<void> advance_syncs(const ReplicaSet& replicas);
/// Calls `advance_syncs` whenever a sync may have advanced, until `context` is cancelled. Notify
/// `restarted` after CatchUp::restart. Both references must outlive the call.
[[nodiscard]] asio::awaitable<void> run_syncs(Context context, const ReplicaSet& replicas,
                                              ConditionVariable& restarted);

/// Returns true if the catalog of `member` lists every existing object that its store contributes.
[[nodiscard]] bool is_scanned(const ReplicaSet& replicas, const Member& member);

/// Returns the progress of `store`, a local or remote replica, if it is in initial sync or is being
/// refilled after it was emptied. Returns nullopt otherwise, or if its node has never responded.
[[nodiscard]] std::optional<SyncProgress> sync_progress_of(const ReplicaSet& replicas,
                                                           const replica::Peer& store);

}  // namespace godwit::group
