#pragma once

#include <cstddef>
#include <string_view>

/// The patterns of IAM policies, in which '*' matches any text, and '?' one UTF-8 character.
namespace godwit::objects {

/// Returns true if `pattern` matches all of `text`. Takes time in proportion to the length of the
/// pattern, plus its `search_length` times the length of the text.
[[nodiscard]] bool matches_policy_pattern(std::string_view pattern, std::string_view text);

/// Returns the distance from the first '*' to the last one. A match must search for that part.
[[nodiscard]] inline std::size_t search_length(std::string_view pattern) {
  return pattern.rfind('*') - pattern.find('*');
}

}  // namespace godwit::objects
