#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace godwit::log {

namespace format {
class Place;
}

/// Identifies the segments that one process has written. A later run has a higher generation.
struct RunId {
  std::uint64_t generation = 0;
  std::uint64_t id = 0;  ///< random
  auto operator<=>(const RunId&) const = default;
};

/// Identifies a segment of one store. The segments of a run are numbered from 1.
struct Place {
  RunId run;
  std::uint64_t number = 0;
  auto operator<=>(const Place&) const = default;

  [[nodiscard]] Place next() const { return {run, number + 1}; }
};

/// Returns "GENERATION-ID-NUMBER". Names sort in the same order as places.
[[nodiscard]] std::string name_of(const Place& place);
/// Parses the result of `name_of`. Returns nothing for any other text.
[[nodiscard]] std::optional<Place> parse_place(std::string_view name);

[[nodiscard]] Place from_message(const format::Place& message);
[[nodiscard]] format::Place to_message(const Place& place);

}  // namespace godwit::log
