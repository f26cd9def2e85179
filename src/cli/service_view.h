#pragma once

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "godwit/units.h"

// What people see of a daemon. Pure: from its answers to text.
namespace godwit::cli {

using ServiceJson = nlohmann::ordered_json;

/// Columns as wide as their widest cell; the first row is the head.
[[nodiscard]] std::string table(const std::vector<std::vector<std::string>>& rows);

struct StatusView {
  std::string text;
  std::vector<std::string> attention;  ///< what somebody should look at
};

/// Of groups as GET /api/v1/groups tells of them: first what is wrong, and what helps, or that
/// nothing is; then for each a table of its targets.
[[nodiscard]] StatusView status_view(const ServiceJson& groups);
/// That the daemon does not answer, why, and how the groups stood when it last did.
[[nodiscard]] std::string silence_view(const ServiceJson& groups, WallTime since,
                                       const std::string& error);
/// Its text for a terminal: red where somebody should look, green where all is well.
[[nodiscard]] std::string colored(std::string_view status);
[[nodiscard]] std::string lag_view(const ServiceJson& groups);
[[nodiscard]] std::string queue_view(const ServiceJson& groups);
/// The longest lag of all targets, in milliseconds.
[[nodiscard]] double longest_lag_ms(const ServiceJson& groups);

/// What a move would do, or did, to a `group` that stood so before.
[[nodiscard]] std::string move_view(const ServiceJson& report, const ServiceJson& group);
/// An event about who is primary: it moved, or could not.
[[nodiscard]] bool is_move(const ServiceJson& event);
/// "2026-11-21 05:31:10Z  backups  target_unhealthy  nyc3  KEY  what".
[[nodiscard]] std::string event_view(const ServiceJson& event);

}  // namespace godwit::cli
