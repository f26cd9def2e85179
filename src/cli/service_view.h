#pragma once

#include <string>

#include "cli/common/status_view.h"

// Formats the daemon's JSON responses as text.
namespace godwit::cli {

/// Formats one group, with a table of its targets.
[[nodiscard]] std::string group_view(const ServiceJson& group);
/// Formats the response of GET /api/v1/groups: the problems and their remedies (or "All is well"),
/// then a table of targets for each group.
[[nodiscard]] StatusView status_view(const ServiceJson& groups);
[[nodiscard]] std::string lag_view(const ServiceJson& groups);
[[nodiscard]] std::string queue_view(const ServiceJson& groups);
/// Returns true if the lag of every target is known and at most `limit`. The lag of a group that
/// is not open is unknown.
[[nodiscard]] bool is_lag_within(const ServiceJson& groups, Duration limit);

/// Formats the plan or result of a change of primary. `group` is the status before the change.
[[nodiscard]] std::string move_view(const ServiceJson& report, const ServiceJson& group);
/// Formats a group's incidents, oldest first. The text is the same at every node.
[[nodiscard]] std::string history_view(const ServiceJson& incidents);

}  // namespace godwit::cli
