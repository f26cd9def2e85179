#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/enum_names.h"
#include "godwit/postgres.h"
#include "patroni/leadership.h"
#include "patroni/state.h"

// The facts about a cluster's incidents, which all daemons keep in one etcd key beside Patroni's.
//
// Patroni records when each timeline ended, and at which WAL position. Patroni overwrites all other
// evidence during a failover: the synchronous standbys, an operator's request, and the former
// primary's last position. `advance` therefore copies that evidence from each state of the cluster.
//
// At most one incident is open. A member that fails meanwhile joins the open incident, so a lost
// site is one incident. Another loss of the primary begins a new incident, which inherits the
// missing members. Nothing here does I/O.
namespace godwit::patroni {

/// An `outage` lasts until the cluster has a primary again, and then becomes a `failover`, a
/// `switchover` or a `restart`. The last three kinds concern a standby cluster: its stream from the
/// other region ended, it was promoted, or a primary cluster became a standby cluster.
BOOST_DEFINE_FIXED_ENUM_CLASS(IncidentKind, std::uint8_t, outage, failover, switchover, restart,
                              standby_lost, upstream_lost, promotion, demotion)
/// Why a member failed. `stopped`: its Patroni runs, and PostgreSQL does not.
BOOST_DEFINE_FIXED_ENUM_CLASS(Cause, std::uint8_t, unobserved, lease_ended, stopped, proven_dead)
/// What an operator asked of Patroni. A `switchover` began while the primary was running.
BOOST_DEFINE_FIXED_ENUM_CLASS(Request, std::uint8_t, none, failover, switchover)
/// Why the new primary has every acknowledged commit.
BOOST_DEFINE_FIXED_ENUM_CLASS(Proof, std::uint8_t, none, synchronous, switchover, same_server)
BOOST_DEFINE_FIXED_ENUM_CLASS(Ending, std::uint8_t, open, recovered, superseded, by_operator)

struct JournalEntry {
  std::uint64_t id = 0;
  IncidentKind kind = IncidentKind::outage;
  Ending ending = Ending::open;
  WallTime began{};
  std::optional<WallTime> ended;
  std::string from;  ///< the member that failed or stepped down; empty if unknown
  std::string to;    ///< the next primary
  Cause cause = Cause::unobserved;
  Request request = Request::none;
  std::string recovery_target;  ///< set if the timeline ended at a target, as in a restore
  Proof proof = Proof::none;
  std::uint64_t last_position = 0;  ///< the highest WAL position known of `from`; 0 if none
  std::uint32_t timeline = 0;       ///< the timeline that `to` began; 0 if none
  std::uint64_t fork = 0;           ///< the WAL position at which `timeline` began
  std::optional<WallTime> promoted;
  std::optional<WallTime> recovery_point;  ///< time of the last commit before `fork`
  std::vector<ServerAddress> missing;      ///< members that have not returned
};

struct Journal {
  /// Entries beyond this limit are dropped, oldest first, beginning with lost standbys.
  static constexpr std::size_t kMaxEntries = 32;

  std::vector<JournalEntry> entries;  ///< oldest first; only the last can be open
  std::uint32_t last_timeline = 0;    ///< the last timeline in Patroni's history
  std::string primary;                ///< the last member that was primary; empty if unknown
  std::vector<std::string> synchronous_standbys;  ///< of `primary`, if all its commits waited
  Request request = Request::none;                ///< pending for `primary`
  std::vector<ServerAddress> members;             ///< the running members
  bool is_standby_cluster = false;
  std::optional<WallTime> stalled_since;  ///< when a standby cluster's leader stopped streaming

  /// Returns the open entry, or null.
  [[nodiscard]] JournalEntry* open();
};

/// Whether the observer followed the cluster up to the present state.
enum class Watched : std::uint8_t {
  no,
  without_request,  ///< and Patroni got no request that the observed states do not show
  with_request
};

/// What one observer knows besides Patroni's keys.
struct Observation {
  WallTime now{};
  Watched watched = Watched::no;
  std::vector<postgres::ServerStatus> servers;
  std::map<std::string, std::string> names;  ///< from member names to `ServerStatus::name`
  std::string proven_dead;  ///< the member whose lease the observer has just revoked, or ""
};

/// Returns `journal` with everything that has happened up to `state`. Idempotent.
[[nodiscard]] Journal advance(Journal journal, const State& state, const Observation& seen);

/// Returns true if `state` has a promotion that `journal` lacks.
[[nodiscard]] bool has_new_promotion(const Journal& journal, const State& state);

/// Closes the open incident for an operator, and returns its ID. Its missing members are forgotten.
/// Errors: not_found if none is open; precondition_failed if the cluster has not recovered.
[[nodiscard]] Result<std::uint64_t> close_incident(Journal& journal, WallTime now);

/// Returns the value for `kJournalKey`.
[[nodiscard]] std::string to_text(const Journal& journal);
/// Parses the output of `to_text`. "" is an empty journal. Errors: corrupted.
[[nodiscard]] Result<Journal> parse_journal(const std::string& text);

}  // namespace godwit::patroni
