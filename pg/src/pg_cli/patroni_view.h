#pragma once

#include <string>
#include <vector>

#include "cli/common/format.h"
#include "patroni/candidates.h"
#include "patroni/incidents.h"
#include "patroni/state.h"
#include "postgres/drill.h"

// Formats information about a Patroni cluster as text or JSON.
namespace godwit::pg {

/// Returns {"leader", "synchronous", "standbys": [{"name", "lag_bytes", "why_not"}]}.
[[nodiscard]] cli::ServiceJson plan_json(const patroni::State& state,
                                         const std::vector<patroni::Candidate>& candidates);
/// Formats the leader and a table of candidates for promotion.
[[nodiscard]] std::string plan_view(const patroni::State& state,
                                    const std::vector<patroni::Candidate>& candidates);

/// Returns the records as in the daemon's API.
[[nodiscard]] cli::ServiceJson incidents_json(const std::vector<patroni::Incident>& incidents);
/// Formats all records of `incidents_json`, oldest first.
[[nodiscard]] std::string history_view(const cli::ServiceJson& incidents);
/// Formats the open and the recent records, newest first, followed by an empty line.
[[nodiscard]] std::string recent_incidents_view(const cli::ServiceJson& incidents,
                                                const std::string& cluster);

/// Returns {"before", "after", "timeline", "seconds", "commits", "lost_commits"}.
[[nodiscard]] cli::ServiceJson drill_json(const postgres::DrillReport& report);
[[nodiscard]] std::string drill_view(const postgres::DrillReport& report);
/// Returns kDifferences if commits were lost, kPartial if no failover occurred, otherwise kDone.
[[nodiscard]] int exit_code_of(const postgres::DrillReport& report);

}  // namespace godwit::pg
