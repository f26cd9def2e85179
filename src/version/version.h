#pragma once

#include <string_view>

#include "base/result.h"
#include "godwit/version.h"
#include "version/hybrid_clock.h"

namespace godwit {

/// Validates a region name: 1 to 64 characters from a-z, 0-9, '-', '_' and '.'. The empty name is
/// reserved for external writes and is rejected.
[[nodiscard]] Result<void> check_region(std::string_view region);

/// Returns the version of an object that has no version metadata: the store's modification time
/// with epoch 0, so that every write made through godwit is newer.
[[nodiscard]] Version derived_version(WallTime modified);

}  // namespace godwit
