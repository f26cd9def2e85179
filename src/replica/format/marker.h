#pragma once

#include <optional>
#include <string>

#include "store/store.h"

namespace godwit::replica {

/// The key of the marker: the object that names its store and group.
inline const std::string kMarkerKey = ".godwit/group";
inline constexpr Bytes kMaxMarkerSize = 64 * kKiB;

/// The names in a marker.
struct MarkerNames {
  std::string group;
  std::string store;
  /// With several shards, this marker holds only the names, and each shard has a marker of its own.
  std::uint32_t shards = 1;
};

/// Parses the names in `text`, the marker of `store`. Errors: corrupted.
[[nodiscard]] Result<MarkerNames> parse_marker_names(const Store& store, const std::string& text);
/// Returns the names in the store's marker, or nullopt if the store has no marker.
/// Errors: corrupted; store errors.
[[nodiscard]] Task<std::optional<MarkerNames>> read_marker_names(const Context& context,
                                                                 Store& store);
/// Fails with precondition_failed unless the names `found` in `store` are the `wanted` ones.
[[nodiscard]] Result<void> check_marker_names(const Store& store, const MarkerNames& found,
                                              const MarkerNames& wanted);
/// Checks the marker of a store that has shards, and writes that marker if it is missing.
/// Errors: those of the two functions above.
[[nodiscard]] Task<void> ensure_marker_names(MarkerNames wanted, const Context& context,
                                             Store& store);

}  // namespace godwit::replica
