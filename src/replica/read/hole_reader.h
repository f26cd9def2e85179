#pragma once

#include <string>

#include "replica/copy/fetcher.h"

namespace godwit::replica {

/// Reads `key`, whose row `state` is a hole or whose object the store refuses to give, from
/// whichever store has the data. If `options` is null, returns only the attributes. Errors:
/// not_found for a refused delete; invalid_argument for an invalid range; unavailable with
/// Reason::hole if no store supplies the data. Thread safety: engine executor only.
[[nodiscard]] Task<ReadResult> read_hole(const Context& context, const ReplicaCore& core,
                                         const Fetcher& fetcher, const std::string& key,
                                         const catalog::KeyState& state, const GetOptions* options);

}  // namespace godwit::replica
