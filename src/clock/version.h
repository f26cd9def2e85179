#pragma once

#include <string_view>

#include "base/result.h"
#include "clock/hybrid_clock.h"
#include "godwit/version.h"

namespace godwit {

/// Validates a region name: 1 to 64 characters from a-z, 0-9, '-', '_' and '.'.
[[nodiscard]] Result<void> check_region(std::string_view region);

}  // namespace godwit
