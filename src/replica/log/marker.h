#pragma once

#include <optional>

#include "replica/log/log_objects.h"

namespace godwit::log {

/// The object `.godwit/group`, which identifies a store, and says how its log is fenced.
struct Marker {
  std::string group;
  std::string store;
  Fencing fencing = Fencing::seals;
};

/// Returns the marker of `store`, or nullopt if it has none.
/// Errors: corrupted; unsupported for another format; the store's.
[[nodiscard]] Task<std::optional<Marker>> read_marker(const Context& context, Store& store);
/// Errors: the store's.
[[nodiscard]] Task<void> write_marker(const Context& context, Store& store, const Marker& marker);

}  // namespace godwit::log
