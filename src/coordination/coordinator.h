#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include <vector>
#include "coordination/incident_log.h"
#include "godwit/types.h"
#include "world/context.h"

namespace godwit {

/// A group's recent failovers, for the cooldown and the daily limit. Uses the wall clock, because
/// the state outlives restarts. A clock jump can delay a failover or allow one early, but never
/// decides which node may write: leases do that, on monotonic clocks.
struct FailoverCount {
  WallTime last{};
  WallTime day{};  ///< the start of the day whose failovers `that_day` counts
  std::uint32_t that_day = 0;
  bool operator==(const FailoverCount&) const = default;
};

/// A group's automatic failbacks. Uses the wall clock, like FailoverCount.
struct FailbackCount {
  WallTime last{};             ///< 0 unless the current epoch began with an automatic failback
  std::uint32_t relapses = 0;  ///< consecutive failbacks that a failover followed within a day

  /// Returns how long the configured primary must be in sync: `cooldown`, doubled for each relapse.
  [[nodiscard]] Duration wait(Duration cooldown) const;
  bool operator==(const FailbackCount&) const = default;
};

/// A stopping primary's objection to automatic failovers (primary/nodes/README.md). Only
/// the primary's node changes the veto, and needs no coordinator to do so: within an epoch, every
/// node keeps the greatest value that it has seen.
struct FailoverVeto {
  std::uint64_t changes = 0;
  bool is_set = false;
  auto operator<=>(const FailoverVeto&) const = default;
};

/// The ID of a lease; 0 means none.
using LeaseId = std::int64_t;

/// One store in the state of its group.
struct MemberState {
  std::string name;
  Standing standing = Standing::joining;
  bool is_leaving = false;  ///< the primary's config no longer lists the store
  bool is_paused = false;   ///< by an operator, through another node than the store's own
  /// A primary that failed or stopped, until it is promoted again or an operator switches over.
  bool is_displaced = false;

  [[nodiscard]] bool is_in_sync() const { return standing == Standing::in_sync; }
  [[nodiscard]] bool is_behind() const { return standing == Standing::behind; }
  auto operator<=>(const MemberState&) const = default;
};

/// The state on which the nodes of a group agree.
struct GroupState {
  std::uint32_t epoch = 0;                ///< never decreases; 0 until the group has had a primary
  std::string primary;                    ///< the name of the store that accepts writes
  std::vector<MemberState> members = {};  ///< ordered by name; includes the primary
  FailoverCount failovers = {};
  bool failover_is_paused = false;  ///< an operator has disabled automatic failover
  LeaseId lease = 0;                ///< held by the primary's node, if the group has several
  std::uint64_t changes = 0;        ///< change counter; orders states within one epoch
  /// A target that offers to replace the primary, because the primary's node has become silent.
  std::string successor = {};
  /// Only a former primary may hold some committed writes, because an operator has promoted a store
  /// that was behind, or a target was lost too. Counts only with `inherits_commits`.
  bool is_forced = false;
  /// Set from a move of the primary until the new primary has begun its epoch.
  bool inherits_commits = false;
  /// A forced failover has given up the writes of earlier epochs that no in-sync store holds.
  std::uint32_t forced_epoch = 0;
  /// The last move of the primary may have lost acknowledged writes.
  bool may_lack_commits = false;
  FailbackCount failbacks = {};
  FailoverVeto veto = {};
  IncidentLog incidents = {};   ///< merged whatever the order of two states
  std::uint64_t log_epoch = 0;  ///< the number of the last epoch that any primary has begun
  std::string wanted = {};      ///< the store that takes over once it has caught up

  [[nodiscard]] bool has(const std::string& store) const;
  /// Returns the member `store`. A store that is not listed counts as joining.
  [[nodiscard]] const MemberState& member(const std::string& store) const;
  /// Returns the member `store`, which is added if it is not listed. Invalidates other references.
  [[nodiscard]] MemberState& edit(const std::string& store);
  /// Records what the move that is about to end this epoch means for the limits of failovers, and
  /// for an automatic failback.
  void count_move(const MoveOptions& move, WallTime now);
  /// Records that an operator has chosen the primary, so that no automatic failback follows.
  void cancel_failback();
  bool operator==(const GroupState&) const = default;
};

struct GroupSnapshot {
  GroupState state;
  std::uint64_t revision = 0;  ///< 0 if the state was never written
  bool operator==(const GroupSnapshot&) const = default;
};

inline constexpr std::size_t kMaxTargets = 64;  ///< of one group

/// The service through which the nodes of a group agree on the primary, the epoch and the
/// members. Which node may write is decided by a lease (primary/nodes/lease.h), or, if one node
/// serves all stores, by the fence of each store's log (replica/log/run.h).
///
/// Changing the primary is a `compare_and_swap` to a higher epoch, made before the new primary
/// accepts writes. Of two concurrent changes, one fails.
///
/// A coordinator outage (unavailable or timed_out) does not stop writes in an open group, but
/// prevents changes of the primary. A caller that loses the response to a change must `read` the
/// outcome before any write is accepted.
///
/// Group and store names have the syntax of region names (`check_region`). Errors of all calls:
/// invalid_argument (names, limits), unavailable, timed_out, cancelled, corrupted (the stored state
/// is damaged), unsupported (a newer release wrote the state), no_space. `outcome()` reports
/// whether a change took effect; after `unknown`, call `read`. Thread safety: calls may run
/// concurrently on the engine's executor. Arguments must outlive the task.
class Coordinator {
 public:
  virtual ~Coordinator() = default;

  /// Returns true if every call costs money, so that an idle group should make few calls. A lease
  /// then outlasts its period until another node checks the lease.
  [[nodiscard]] virtual bool is_billed() const { return false; }
  /// Returns the duration of the slower recent requests, or zero if it is not measured.
  [[nodiscard]] virtual Duration latency() const { return {}; }

  /// Returns the latest durable state. No later read returns an older state.
  [[nodiscard]] virtual Task<GroupSnapshot> read(const Context& context,
                                                 const std::string& group) = 0;
  /// Durably writes `next.state` if the group is still at `next.revision`, and returns the new
  /// revision. Errors: precondition_failed after a concurrent write; invalid_argument if
  /// `check_succession` rejects the transition.
  [[nodiscard]] virtual Task<std::uint64_t> compare_and_swap(const Context& context,
                                                             const std::string& group,
                                                             const GroupSnapshot& next) = 0;

  /// Grants a lease that expires no earlier than `ttl` after its last renewal.
  [[nodiscard]] virtual Task<LeaseId> grant_lease(const Context& context,
                                                  std::chrono::seconds ttl) = 0;
  // These four calls also fail with not_found if the lease has expired or was revoked.
  [[nodiscard]] virtual Task<void> renew_lease(const Context& context, LeaseId lease) = 0;
  /// Renews a lease for another period, which can take effect even if the call fails.
  /// REQUIRES: the period is the granted one, unless the coordinator measures its `latency`.
  [[nodiscard]] virtual Task<void> renew_lease_for(const Context& context, LeaseId lease,
                                                   std::chrono::seconds /*ttl*/) {
    return renew_lease(context, lease);
  }
  [[nodiscard]] virtual Task<void> check_lease(const Context& context, LeaseId lease) = 0;
  [[nodiscard]] virtual Task<void> revoke_lease(const Context& context, LeaseId lease) = 0;

  /// Releases all resources. REQUIRES: no call is in flight, and none follows.
  [[nodiscard]] virtual Task<void> close() = 0;
};

/// Returns enough time to read and change a group's state behind another change: six times the
/// coordinator's latency, but from 3 to 20 seconds.
[[nodiscard]] std::chrono::seconds patience_with(const Coordinator& coordinator);

/// Returns an epoch above `known` for a process that cannot learn the group's latest epoch. The
/// number of seconds since 2026 grows faster than any group's epoch.
[[nodiscard]] std::uint32_t epoch_by_clock(std::uint32_t known, WallTime now);

// Helpers for implementations.

/// Validates a state transition: the epoch never decreases, a new primary needs a higher epoch, all
/// names are valid, and the group has at most kMaxTargets targets.
/// Errors: invalid_argument.
[[nodiscard]] Result<void> check_succession(const GroupState& before, const GroupState& after);
/// Validates a name. `what`, such as "a group", is used in the message. Errors: invalid_argument.
[[nodiscard]] Result<void> check_name(std::string_view what, std::string_view name);

}  // namespace godwit
