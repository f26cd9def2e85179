#pragma once

#include <string>
#include <vector>

#include "cli/service_view.h"
#include "patroni/candidates.h"
#include "patroni/drills.h"
#include "patroni/state.h"
#include "postgres/drill.h"

// What people and programs see of a cluster that Patroni manages. Pure.
namespace godwit::cli {

/// {"leader", "synchronous", "standbys": [{"name", "lag_bytes", "why_not"}]}
[[nodiscard]] ServiceJson plan_json(const patroni::State& state,
                                    const std::vector<patroni::Candidate>& candidates);
/// Who leads, and a table of who could take over.
[[nodiscard]] std::string plan_view(const patroni::State& state,
                                    const std::vector<patroni::Candidate>& candidates);

/// A line for each promotion, the oldest first: {"timeline", "time", "leader", "why", "seconds"}.
/// `seconds`: without a commit, where a drill has measured it; else null.
[[nodiscard]] ServiceJson history_json(const patroni::State& state,
                                       const std::vector<patroni::Drill>& drills);
/// The same as a table.
[[nodiscard]] std::string history_view(const ServiceJson& history);

/// {"before", "after", "timeline", "seconds", "commits", "lost_commits"}
[[nodiscard]] ServiceJson drill_json(const postgres::DrillReport& report);
[[nodiscard]] std::string drill_view(const postgres::DrillReport& report);
/// kDifferences: commits are lost; kPartial: the same server came back; kDone: all went well.
[[nodiscard]] int exit_code_of(const postgres::DrillReport& report);

}  // namespace godwit::cli
