#pragma once

#include <string>

#include "cli/common/format.h"

// Formats the doctor's JSON response as text.
namespace godwit::cli {

/// Lists each failed check with its reason and remedy, then the number of passed checks.
[[nodiscard]] std::string doctor_view(const ServiceJson& report);
/// Returns kDifferences for any problem, else kPartial for any warning, else kDone.
[[nodiscard]] int exit_code_of_doctor(const ServiceJson& report);

}  // namespace godwit::cli
