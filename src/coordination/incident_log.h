#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "godwit/incident.h"

// The incidents of a group, as a state-based CRDT (Shapiro et al., SSS 2011): any node can record
// an incident, and nodes that have merged the same records have equal logs. The log travels with
// the group's state, but takes no part in the order of states, and so cannot affect a failover.
namespace godwit {

/// Incidents, oldest first. Change a log only with `merge_incidents`.
using IncidentLog = std::vector<Incident>;

/// A log keeps this many of each kind, so that a flapping link cannot displace a failover.
inline constexpr std::size_t kMaxIncidentsPerKind = 8;

/// Adds `more` to `log`, and returns true if `log` has changed. Two records of the same incident
/// combine: a failover replaces an outage, and an end or a verdict is never withdrawn, except that
/// a lost write refutes `is_lossless`. Texts are shortened and made valid UTF-8.
bool merge_incidents(IncidentLog& log, std::span<const Incident> more);

/// Returns a number that differs between different logs, except by chance. An empty log has 0.
[[nodiscard]] std::uint32_t digest_of(const IncidentLog& log);

/// Returns the newest open incident of `store`, or null.
[[nodiscard]] const Incident* open_incident(const IncidentLog& log, const std::string& store);

}  // namespace godwit
