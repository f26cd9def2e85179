#pragma once

#include <fmt/core.h>

#include <string>

#include "godwit/version.h"

namespace godwit::replica {

/// Returns the ID of the version that `writer` has written at `time`. IDs sort by time.
[[nodiscard]] inline std::string make_version_id(HybridTime time, std::uint64_t writer) {
  return fmt::format("{:016x}-{:012x}", time.value, writer);
}

}  // namespace godwit::replica
