#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace godwit {

/// One of the parts into which a group's keys are divided, by their first segment (decision 69).
struct Shard {
  static constexpr std::uint32_t kMaxCount = 64;

  std::uint32_t index = 0;
  std::uint32_t count = 1;

  [[nodiscard]] bool is_whole() const { return count == 1; }
  /// Returns the index of the shard that holds a key, or the bucket of that name.
  [[nodiscard]] std::uint32_t index_of(std::string_view key) const;
  [[nodiscard]] bool holds(std::string_view key) const { return index_of(key) == index; }
  /// Returns a suffix such as "/shards/03" for the shard's paths and names, or "" if `is_whole`.
  [[nodiscard]] std::string path() const;
};

/// Returns the rest of `key` after ".godwit/" and any shard's folder, or "" for a user's key.
[[nodiscard]] std::string_view internal_name(std::string_view key);

}  // namespace godwit
