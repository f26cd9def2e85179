#pragma once

#include <optional>
#include <set>
#include <string>

#include "coordination/coordinator.h"
#include "replica/format/marker.h"

namespace godwit::replica {

/// The part of a marker from which a process without a `data_dir` continues the group. Only groups
/// with a primary and a single node have notes; see primary/role/marker_keeper.h.
struct MarkerNote {
  GroupState state;
  /// The stores that stay behind for as long as the primary's marker lists them here.
  std::set<std::string> excluded = {};
  /// The store has had a complete copy, and has not been emptied, restored or torn since.
  bool is_complete = false;
  bool operator==(const MarkerNote&) const = default;
};

struct MarkerContents {
  MarkerNames names;
  std::optional<MarkerNote> note;
};

/// Returns the JSON value of a marker's field "note".
[[nodiscard]] std::string encode_note(const MarkerNote& note);
/// Parses `text`, the marker of `store`. Errors: corrupted.
[[nodiscard]] Result<MarkerContents> parse_marker(const Store& store, const std::string& text);
/// Returns the store's marker, or nullopt if the store has none. Errors: corrupted; store errors.
[[nodiscard]] Task<std::optional<MarkerContents>> read_marker(const Context& context, Store& store);

}  // namespace godwit::replica
