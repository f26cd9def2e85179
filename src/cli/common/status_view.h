#pragma once

#include <string>
#include <vector>

#include "cli/common/format.h"

// Formats a daemon's status and events as lines of at most `kLineWidth` columns.
namespace godwit::cli {

struct StatusView {
  std::string text;
  std::vector<std::string> attention;  ///< problems that need an operator
};

/// Formats the details of one group or cluster.
using Describe = std::string (*)(const ServiceJson& subject);

/// Formats the open incidents of all `subjects`, their problems and remedies (or "All is well"),
/// their recent incidents, and then the details.
[[nodiscard]] StatusView status_view(const ServiceJson& subjects, Describe describe);
/// Formats each of the `fields` that an incident has as an indented line: "cause: ...".
[[nodiscard]] std::string labelled_lines(const ServiceJson& incident,
                                         std::initializer_list<const char*> fields);
/// Formats the error for an unreachable daemon.
[[nodiscard]] std::string no_answer_view(WallTime since, const std::string& error);
/// Formats `no_answer_view`, followed by the last known details.
[[nodiscard]] std::string unreachable_view(const ServiceJson& subjects, Describe describe,
                                           WallTime since, const std::string& error);
/// Adds terminal colours to a status text: red for problems, green for "All is well".
[[nodiscard]] std::string colored(std::string_view status);
/// Formats an event: "2026-11-21 05:31:10Z  backups  target_unhealthy  nyc3  KEY  message".
[[nodiscard]] std::string event_view(const ServiceJson& event);

}  // namespace godwit::cli
