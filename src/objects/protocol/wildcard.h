#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

/// Patterns with at most one '*', which matches any text. Tenants write these patterns, so the cost
/// of a match must stay linear in the length of the pattern.
namespace godwit::objects {

[[nodiscard]] inline bool is_wildcard_pattern(std::string_view pattern) {
  return std::ranges::count(pattern, '*') <= 1;
}

[[nodiscard]] inline bool matches_wildcard(std::string_view pattern, std::string_view text) {
  const std::size_t star = pattern.find('*');
  if (star == std::string_view::npos) return pattern == text;
  return text.starts_with(pattern.substr(0, star)) &&
         text.substr(star).ends_with(pattern.substr(star + 1));
}

[[nodiscard]] inline bool matches_any_wildcard(const std::vector<std::string>& patterns,
                                               std::string_view text) {
  return std::ranges::any_of(
      patterns, [&](const std::string& pattern) { return matches_wildcard(pattern, text); });
}

}  // namespace godwit::objects
