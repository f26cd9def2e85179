#pragma once

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "godwit/units.h"

// Formats the daemon's JSON responses as text.
namespace godwit::cli {

using ServiceJson = nlohmann::ordered_json;

/// Formats rows as aligned columns. The first row is the header.
[[nodiscard]] std::string table(const std::vector<std::vector<std::string>>& rows);

struct StatusView {
  std::string text;
  std::vector<std::string> attention;  ///< problems that need an operator
};

/// Formats the response of GET /api/v1/groups: the problems and their remedies (or "All is well"),
/// then a table of targets for each group.
[[nodiscard]] StatusView status_view(const ServiceJson& groups);
/// Formats the error for an unreachable daemon, followed by the last known status.
[[nodiscard]] std::string unreachable_view(const ServiceJson& groups, WallTime since,
                                           const std::string& error);
/// Adds terminal colours to a status text: red for problems, green for "All is well".
[[nodiscard]] std::string colored(std::string_view status);
[[nodiscard]] std::string lag_view(const ServiceJson& groups);
[[nodiscard]] std::string queue_view(const ServiceJson& groups);
/// Returns true if the lag of every target is known and at most `limit`. The lag of a group that
/// is not open is unknown.
[[nodiscard]] bool is_lag_within(const ServiceJson& groups, Duration limit);

/// Formats the plan or result of a change of primary. `group` is the status before the change.
[[nodiscard]] std::string move_view(const ServiceJson& report, const ServiceJson& group);
/// Returns true for an event about a change of primary or a failover attempt.
[[nodiscard]] bool is_move(const ServiceJson& event);
/// Formats an event: "2026-11-21 05:31:10Z  backups  target_unhealthy  nyc3  KEY  message".
[[nodiscard]] std::string event_view(const ServiceJson& event);

}  // namespace godwit::cli
