#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "daemon/monitoring/problems.h"
#include "godwit/status.h"
#include "node/config/group_config.h"

// Human-readable descriptions of a group's status, shared by the API, the CLI and the console.
namespace godwit::daemon {

/// Returns the problems of the group and its primary, then the problems of each target. An
/// empty result means healthy. `last_scan_error` comes from `ChangeDetector::last_scan_error`.
[[nodiscard]] std::vector<Attention> attention_of(const GroupStatus& status,
                                                  const GroupConfig& config,
                                                  const std::string& last_scan_error = {});

/// Makes the remedy for each unreachable store of another node name that node instead of the store.
/// `settings` comes from `CommonConfig::settings`.
void name_nodes_in(std::vector<Attention>& problems, const GroupConfig& config,
                   const std::map<std::string, std::string>& settings);

/// Returns "open" if this node can serve the group's reads. Otherwise returns what is missing:
/// "no_store", "no_primary" or "no_quorum", or "starting" before the primary's first response.
[[nodiscard]] std::string_view readiness_of(const GroupStatus& status, const GroupConfig& config);

/// Returns "primary" if `store` accepts writes, "unhealthy" if it should but cannot, "target" if
/// it follows a primary, and "" if it is not in the group.
[[nodiscard]] std::string role_of(const GroupStatus& status, const std::string& store);

/// Summarizes a target's state in a few words. `status` is the status of its group.
[[nodiscard]] std::string summary_of(const TargetStatus& target, const GroupStatus& status = {});

/// Summarizes a target's last comparison with the primary: "3h 02m ago: 202 differ", "never".
[[nodiscard]] std::string comparison_of(const TargetStatus& target, WallTime now);

}  // namespace godwit::daemon
