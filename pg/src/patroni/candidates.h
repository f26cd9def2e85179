#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "patroni/member_api.h"
#include "patroni/state.h"

// Determines which standbys could replace the leader now.
namespace godwit::patroni {

struct Candidate {
  std::string name;
  std::optional<Bytes> lag;  ///< WAL not yet received; absent if unknown
  std::string obstacle;      ///< why the standby is ineligible; empty if it is eligible
};

/// Current reports by member name. Unreachable members are missing.
using Reports = std::map<std::string, MemberReport>;

/// Returns true if a failover could lose commits that a restart of the crashed leader keeps, and
/// the operator has not chosen the failover with `primary_start_timeout: 0`.
[[nodiscard]] bool prefers_restart(const State& state);

/// Returns why the cluster's settings forbid godwit to end a leader's lease early, or "".
[[nodiscard]] std::string why_no_early_failover(const State& state);

/// Checks that etcd grants a lease, which the next leader needs. A full etcd still renews and
/// revokes leases, but grants none. The trial lease has no keys, and expires within seconds.
[[nodiscard]] Task<void> check_election(const Context& context, etcd::Client& etcd);

/// Evaluates each standby by Patroni's promotion rules. Does no I/O.
[[nodiscard]] std::vector<Candidate> candidates_of(const State& state, const Reports& reports);

/// Queries all members, the leader first, and evaluates them. Unreachable members are ineligible.
[[nodiscard]] Task<std::vector<Candidate>> query_candidates(const Context& context,
                                                            const MemberApi& api,
                                                            const State& state);

/// Checks that `to` (or any standby, if empty) could take over. Errors: not_found for an unknown
/// member; precondition_failed if there is no leader, Patroni is paused, or no suitable standby is
/// eligible. In the last case the message lists each standby's lag.
[[nodiscard]] Result<void> check_candidates(const State& state,
                                            const std::vector<Candidate>& candidates,
                                            const std::string& to);

}  // namespace godwit::patroni
