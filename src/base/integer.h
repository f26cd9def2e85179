#pragma once

#include <charconv>
#include <optional>
#include <string_view>

namespace godwit {

/// Parses all of `text` as an integer. Returns nullopt if `text` is empty, contains any other
/// character or is out of range for `T`.
template <class T>
[[nodiscard]] std::optional<T> parse_integer(std::string_view text, int base = 10) {
  T number{};
  const char* const last = text.data() + text.size();
  const auto [end, error] = std::from_chars(text.data(), last, number, base);
  if (error != std::errc() || end != last) return std::nullopt;
  return number;
}

/// Like `parse_integer`, but stores the result in `number`. Returns false on failure.
template <class T>
[[nodiscard]] bool parse_integer_into(std::string_view text, T& number) {
  const std::optional<T> parsed = parse_integer<T>(text);
  if (parsed) number = *parsed;
  return parsed.has_value();
}

}  // namespace godwit
