#pragma once

#include <charconv>
#include <cstddef>
#include <optional>
#include <string_view>

#include "godwit/postgres.h"

namespace godwit::postgres {

/// Parses one field as a number. Returns nullopt if it is NULL or not numeric.
template <class T>
[[nodiscard]] std::optional<T> number(const Rows& rows, std::size_t column, std::size_t row = 0) {
  const std::optional<std::string_view> text = rows.at(row, column);
  if (!text) return std::nullopt;
  T value{};
  const auto [rest, error] = std::from_chars(text->data(), text->data() + text->size(), value);
  return error == std::errc() ? std::optional<T>(value) : std::nullopt;
}

}  // namespace godwit::postgres
