#pragma once

#include <optional>
#include <string>

#include "store/store.h"

namespace godwit::replica {

/// The key of the marker: a numbered object that names its store and group, and reveals rollbacks.
inline const std::string kMarkerKey = ".godwit/group";
inline constexpr Bytes kMaxMarkerSize = 64 * kKiB;

/// The names in a marker.
struct MarkerNames {
  std::string group;
  std::string store;
};

/// Parses the names in `text`, the marker of `store`. Errors: corrupted.
[[nodiscard]] Result<MarkerNames> parse_marker_names(const Store& store, const std::string& text);
/// Returns the names in the store's marker, or nullopt if the store has no marker.
/// Errors: corrupted; store errors.
[[nodiscard]] Task<std::optional<MarkerNames>> read_marker_names(const Context& context,
                                                                 Store& store);

}  // namespace godwit::replica
