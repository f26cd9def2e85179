#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace godwit {

/// Returns the candidate closest to `word`, or nullopt if none is close enough. The maximum edit
/// distance (optimal string alignment) is a third of the word's length, but at least 1.
[[nodiscard]] std::optional<std::string> nearest(std::string_view word,
                                                 std::span<const std::string> candidates);

/// Returns a hint: "did you mean 'endpoint'?", or "known: a, b, c" if no candidate is close.
[[nodiscard]] std::string suggest(std::string_view word, std::span<const std::string> candidates);

}  // namespace godwit
