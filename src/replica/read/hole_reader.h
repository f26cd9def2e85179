#pragma once

#include <string>

#include "replica/copy/fetcher.h"

namespace godwit::replica {

/// Reads the hole `key`, whose row is `state`, from whichever store has its data. If `options` is
/// null, returns only the attributes. Errors: not_found for a refused delete; invalid_argument for
/// an invalid range; unavailable with Reason::hole if no store supplies the data.
/// Thread safety: engine executor only.
[[nodiscard]] Task<ReadResult> read_hole(const Context& context, const ReplicaCore& core,
                                         const Fetcher& fetcher, const std::string& key,
                                         const catalog::KeyState& state, const GetOptions* options);

}  // namespace godwit::replica
