#pragma once

#include <string_view>

#include "base/result.h"
#include "clock/hybrid_clock.h"
#include "godwit/version.h"

namespace godwit {

/// Validates a region name: 1 to 64 characters from a-z, 0-9, '-', '_' and '.'.
[[nodiscard]] Result<void> check_region(std::string_view region);

/// Returns the version of an object without version metadata: its modification time, an empty
/// region, and epoch 0, so that every write made through godwit is newer.
[[nodiscard]] Version derived_version(WallTime modified);

}  // namespace godwit
