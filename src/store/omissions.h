#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace godwit {

/// The names that a scan has found in a store, but cannot replicate.
struct Omissions {
  struct Names {
    static constexpr std::size_t kMaxListed = 10'000;

    std::uint64_t count = 0;                     ///< includes the names beyond `kMaxListed`
    std::map<std::string, std::string> reasons;  ///< by key

    void add(const std::string& key, std::string_view reason) {
      if (reasons.contains(key)) return;
      if (++count <= kMaxListed) reasons.emplace(key, reason);
    }
    bool operator==(const Names&) const = default;
  };

  Names left_out;    ///< see ListOptions
  Names unreadable;  ///< likewise; a folder counts once

  bool operator==(const Omissions&) const = default;
};

}  // namespace godwit
