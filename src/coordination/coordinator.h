#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "world/context.h"

namespace godwit {

/// How often a group failed over of late: what a cooldown and a daily limit are judged by. By the
/// wall clock, since it outlives restarts: a clock that jumps may hold a failover back or let one
/// through too soon, but has no say in who may write (leases do, on monotonic clocks).
struct FailoverCount {
  WallTime last{};
  WallTime day{};  ///< the day that is counted, its first moment
  std::uint32_t that_day = 0;
  bool operator==(const FailoverCount&) const = default;
};

/// 0: none.
using LeaseId = std::int64_t;

/// What the nodes of a group agree on.
struct GroupState {
  std::uint32_t epoch = 0;       ///< only ever grows; 0: never had a primary
  std::string primary;           ///< the name of the target that takes writes
  std::set<std::string> fenced;  ///< former primaries that have not rejoined
  FailoverCount failovers;
  bool failover_is_paused = false;  ///< an operator lets the primary stay, whatever happens to it
  LeaseId lease = 0;                ///< of the primary's node, where each store has its own
  std::uint64_t changes = 0;        ///< so far: of two states of one epoch the later one has more
  bool operator==(const GroupState&) const = default;
};

struct GroupSnapshot {
  GroupState state;
  std::uint64_t revision = 0;  ///< 0: nobody has written it yet
  bool operator==(const GroupSnapshot&) const = default;
};

inline constexpr std::size_t kMostTargets = 64;  ///< in `fenced`

/// Where the nodes of a group agree who is its primary, in which epoch, and who is fenced. Which
/// node may write is told by a lease (topology/primary_lease.h), or, where one node serves all
/// stores, by their markers.
///
/// **Another primary** is a `compare_and_swap` to a greater epoch, before it takes a write: of two
/// that would move it at once, one is refused.
///
/// **An outage of the coordinator** (calls fail with unavailable or timed_out) stops no writes of a
/// group that is open, but nobody becomes primary meanwhile. Whoever has lost the answer to a
/// change learns by `read` what came of it, before anything is written.
///
/// Names of groups and targets are as those of regions (`check_region`). Failure of all calls:
/// invalid_argument (names, bounds), unavailable, timed_out, cancelled, corrupted (what is kept was
/// damaged), unsupported (it was written by a newer release), no_space; `outcome()` says whether a
/// change took effect. After `unknown`: read. Concurrency: any number of calls at once on the
/// World's executor. Arguments must outlive the task that takes them.
class Coordinator {
 public:
  virtual ~Coordinator() = default;

  /// What was last written, and is durable: no later read will say less.
  [[nodiscard]] virtual Task<GroupSnapshot> read(const Context& context,
                                                 const std::string& group) = 0;
  /// Writes `next.state` if the group is still at `next.revision`; durable when it returns the new
  /// revision. Failure: precondition_failed when somebody wrote meanwhile; invalid_argument when
  /// `check_succession` refuses the step.
  [[nodiscard]] virtual Task<std::uint64_t> compare_and_swap(const Context& context,
                                                             const std::string& group,
                                                             const GroupSnapshot& next) = 0;

  /// A lease that ends when nobody has renewed it for `ttl`, or somewhat later.
  [[nodiscard]] virtual Task<LeaseId> grant_lease(const Context& context,
                                                  std::chrono::seconds ttl) = 0;
  // Failure of these three also: not_found for a lease that has ended.
  [[nodiscard]] virtual Task<void> renew_lease(const Context& context, LeaseId lease) = 0;
  [[nodiscard]] virtual Task<void> check_lease(const Context& context, LeaseId lease) = 0;
  [[nodiscard]] virtual Task<void> revoke_lease(const Context& context, LeaseId lease) = 0;

  /// Lets go of what is held open. No call may be under way, none may follow.
  [[nodiscard]] virtual Task<void> close() = 0;
};

// What coordinators share.

/// Whether a group may go from one state to the next: the epoch never shrinks, another primary
/// needs a greater one, names are legal, and at most kMostTargets are named.
/// Failure: invalid_argument.
[[nodiscard]] Result<void> check_succession(const GroupState& before, const GroupState& after);
/// Failure: invalid_argument; `what` is "a group", for the message.
[[nodiscard]] Result<void> check_name(std::string_view what, std::string_view name);

}  // namespace godwit
