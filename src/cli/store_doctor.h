#pragma once

#include <optional>
#include <string>

#include "cli/session.h"

namespace godwit::cli {

/// Returns the location that the argument of `godwit doctor` names, or nullopt for a group.
[[nodiscard]] std::optional<std::string> store_named(const Session& session,
                                                     const std::string& argument);

/// Probes the store at `location`, prints the findings, and returns the exit code.
[[nodiscard]] Task<int> run_store_doctor(Session& session, const std::string& location);

}  // namespace godwit::cli
