#pragma once

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "group/catch_up.h"
#include "group/health.h"
#include "group/idle_tracker.h"
#include "group/metrics.h"
#include "group/replication_queue.h"
#include "replica/replica.h"
#include "world/progress.h"

namespace godwit::group {

using replica::ClientWrite;

/// The pushes that a replica is applying, and for which writes wait. See `watch_target`.
struct PendingPushes {
  /// Counts a push as pending until destruction.
  class Entry {
   public:
    Entry(World& world, PendingPushes& pushes) : world_(world), pushes_(pushes) {
      ++pushes_.pending;
      pushes_.begun.notify_all();
    }
    Entry(Entry&&) = delete;
    ~Entry() {
      --pushes_.pending;
      pushes_.ended_at = world_.mono_now();
    }

   private:
    World& world_;
    PendingPushes& pushes_;
  };

  std::size_t pending = 0;
  MonoTime ended_at{};           ///< of the last push
  bool is_suspect = false;       ///< the pushes have begun to stall
  ConditionVariable begun = {};  ///< notified by each push
};

/// A replica that this node serves, with its health and statistics.
struct Member {
  std::unique_ptr<ProgressMeter> progress;  ///< of the replica's store
  std::unique_ptr<replica::Replica> replica;
  std::unique_ptr<CatchUp> catch_up = {};
  replica::BodySpace* body_space = nullptr;  ///< shared by the group's members
  Bytes part_size = 0;                       ///< see replica::ReplicaOptions
  CopyLimits limits = {};
  bool is_stopping = false;         ///< no new copies to this replica may start
  bool is_removed = false;          ///< removed from the group; in-flight calls may still use it
  bool is_paused_by_group = false;  ///< see MemberState::is_paused
  bool reads_suspended = false;     ///< see ReplicationManager::suspend_reads
  // The next three fields belong to primary::MarkerKeeper.
  bool is_held = false;      ///< the group's state is uncertain, so nothing may be replicated
  bool is_excluded = false;  ///< the primary's marker may list this store in MarkerNote::excluded
  std::uint32_t claimed_epoch = 0;  ///< the epoch that this process has derived from the markers
  /// True while a key that this replica lacks may exist elsewhere. Set by CatchUp.
  bool lacks_keys = true;
  /// Until this time, `lacks_keys` may be true only because another store has yet to pass or fail
  /// its first health check. Set by `run_syncs`.
  MonoTime first_checks_end{};
  SyncProgress sync_progress = {};  ///< read this through `sync_progress_of`
  HealthTracker health = {};
  IdleTracker idle = {};
  PendingPushes pushes = {};
  TargetCounts counts = {};  ///< writes replicated to this replica
  WallTime counted_since{};
  /// The keys whose copy to this replica, from at least one peer, has failed all its attempts
  /// without leaving a hole.
  std::set<std::string> dead_letters = {};
  std::uint32_t voided_cuts = 0;  ///< since the last complete cut
  /// While `is_landing`, the stores whose newer cuts this replica copies (primary/role/landing.h).
  std::vector<const replica::Peer*> donors = {};
  MovingAverage round_trip = {};
  MovingAverage read_time = {};
  /// The first names of archived versions that await an operator's decision, and how many versions
  /// were archived when the names were listed (absent: never).
  std::vector<std::string> conflicts = {};
  std::optional<std::uint64_t> conflicts_as_of = {};

  [[nodiscard]] const std::string& name() const { return replica->name(); }
  /// Returns true if replication to and from this replica is paused. It still accepts writes.
  [[nodiscard]] bool is_paused() const {
    return is_paused_by_group || is_held || replica->self().is_paused;
  }
  /// Returns MarkerNote::is_complete, which outlasts the catalog.
  [[nodiscard]] bool is_marked_complete() const {
    const auto& note = replica->trust().identity().note();
    return note && note->is_complete;
  }
  /// Returns true if this primary has yet to return to its last complete cut.
  [[nodiscard]] bool is_landing() const {
    return !replica->is_target() && replica->self().cut.timeline;
  }
  [[nodiscard]] bool lands_with(const replica::Peer& peer) const {
    return is_landing() && std::ranges::count(donors, &peer) > 0;
  }
  /// See replica::SetAsideWrites::awaits_replay.
  [[nodiscard]] bool awaits_replay() const {
    return replica->applier().set_aside_writes().awaits_replay();
  }
  /// Returns true if this target keeps failing to copy a protection, which cannot be a hole.
  [[nodiscard]] bool lacks_protection() const {
    return replica->is_target() && std::ranges::any_of(dead_letters, catalog::is_protection);
  }
};

/// Checks that objects can be copied to `target` now. Errors: not_found if the target was removed;
/// precondition_failed if it is paused; unavailable if it is unreachable.
[[nodiscard]] Result<void> check_accepts_copies(const Member& target);

/// Updates `member.conflicts`, listing the archive only if it has changed. If the listing fails or
/// takes longer than `timeout`, the next call tries again.
[[nodiscard]] asio::awaitable<void> refresh_conflicts(const Context& context, Member& member,
                                                      Duration timeout);

/// Deletes the archive entry `name`, and counts it no longer. Errors: not_found; store errors.
[[nodiscard]] Task<void> drop_set_aside(const Context& context, Member& member,
                                        const std::string& name);

}  // namespace godwit::group
