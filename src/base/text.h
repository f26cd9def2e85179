#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

/// Locale-independent helpers for the ASCII text of protocols.
namespace godwit {

[[nodiscard]] constexpr char lower(char c) {
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c + ('a' - 'A')) : c;
}

[[nodiscard]] inline std::string lower(std::string_view text) {
  std::string lowered(text);
  for (char& c : lowered) c = lower(c);
  return lowered;
}

[[nodiscard]] constexpr bool equals_ignoring_case(std::string_view a, std::string_view b) {
  return std::ranges::equal(a, b, [](char x, char y) { return lower(x) == lower(y); });
}

/// Joins `pieces` with one allocation.
[[nodiscard]] inline std::string concatenated(std::initializer_list<std::string_view> pieces) {
  std::size_t size = 0;
  for (const std::string_view piece : pieces) size += piece.size();
  std::string text;
  text.reserve(size);
  for (const std::string_view piece : pieces) text += piece;
  return text;
}

/// Strips leading and trailing spaces and tabs.
[[nodiscard]] constexpr std::string_view trim(std::string_view text) {
  while (text.starts_with(' ') || text.starts_with('\t')) text.remove_prefix(1);
  while (text.ends_with(' ') || text.ends_with('\t')) text.remove_suffix(1);
  return text;
}

/// Removes and returns the part of `text` before the first `end`, or all of `text` if there is no
/// `end`. The delimiter is removed too.
[[nodiscard]] constexpr std::string_view take_until(std::string_view& text, char end) {
  const std::string_view taken = text.substr(0, text.find(end));
  text.remove_prefix(std::min(text.size(), taken.size() + 1));
  return taken;
}

/// Splits `text` at each `between`, dropping a final empty piece: "a,,b," yields "a", "" and "b".
[[nodiscard]] inline std::vector<std::string_view> split(std::string_view text, char between) {
  std::vector<std::string_view> pieces;
  pieces.reserve(static_cast<std::size_t>(std::ranges::count(text, between)) + 1);
  while (!text.empty()) pieces.push_back(take_until(text, between));
  return pieces;
}

}  // namespace godwit
