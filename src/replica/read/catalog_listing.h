#pragma once

#include <string_view>
#include <vector>

#include "replica/state/replica_core.h"

namespace godwit::replica {

/// Returns the common prefix that stands for `key` in a listing of `range`, or "" if there is none.
[[nodiscard]] std::string_view common_prefix(const ListOptions& range, std::string_view key);

/// Returns the first page of `range` from the catalog's committed rows, or an empty page at the
/// end. Omits godwit's own keys, unless the prefix selects system records. An object's ETag is
/// empty if the catalog lacks its attributes. Errors: catalog errors; those of `context`. Cost: one
/// row per object or tombstone, and at most one seek per common prefix.
[[nodiscard]] Task<std::vector<ListEntry>> list_catalog(const Context& context,
                                                        const ReplicaCore& core,
                                                        const ListOptions& range);

}  // namespace godwit::replica
