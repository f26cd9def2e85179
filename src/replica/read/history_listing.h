#pragma once

#include <vector>

#include "replica/state/replica_core.h"

namespace godwit::replica {

/// Returns the next page of the virtual folder kHistoryKeys from the committed catalog rows, or an
/// empty page at the end. Ignores `range.end_before`. Errors: those of the catalog.
[[nodiscard]] Task<std::vector<ListEntry>> list_history(const Context& context, ReplicaCore& core,
                                                        ListOptions range);

}  // namespace godwit::replica
