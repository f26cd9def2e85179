#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace godwit::transfer {

/// Returns a key strictly between `low` and `high`, about halfway if keys were uniform over
/// printable ASCII, or nullopt if there is none. An empty `high` means no upper bound. After the
/// common prefix the result is printable ASCII, so any service accepts it as a listing start.
[[nodiscard]] std::optional<std::string> key_between(std::string_view low, std::string_view high);

/// Returns the smallest key greater than `key`.
[[nodiscard]] inline std::string just_after(std::string_view key) {
  return std::string(key) + '\0';
}

}  // namespace godwit::transfer
