#pragma once

#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

namespace godwit::node {

/// The keys that one process has written or has tried to write. The set is bounded, and so may also
/// contain other keys.
struct OwnKeys {
  /// A process that writes more keys answers for all keys.
  static constexpr std::size_t kMaxKeys = 10'000;

  std::vector<std::uint32_t> checksums = {};  ///< sorted
  bool has_all = false;

  void add(std::string_view key);
  /// An older version counts as its key.
  [[nodiscard]] bool contains(std::string_view key) const;
};

/// The callers on whose behalf a close waits.
struct Callers {
  std::function<bool()> are_running = [] { return false; };
  /// True if other processes use the group too. Their later writes are not awaited.
  std::function<bool()> have_company = [] { return false; };
  /// Writes in doubt are reported only for these keys. Null stands for all keys.
  const OwnKeys* keys = nullptr;
};

}  // namespace godwit::node
