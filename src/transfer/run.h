#pragma once

#include <memory>
#include <string>

#include "store/store.h"
#include "transfer/copy.h"

namespace godwit::transfer {

/// Checks that the stores do not overlap. Otherwise a sync could delete or overwrite its source.
[[nodiscard]] Result<void> check_pair(const StorePair& stores);

/// Locks out other runs for the same source and target on this machine, until the result is
/// destroyed. Does nothing without a state directory. Errors: precondition_failed if already
/// locked.
[[nodiscard]] Task<std::shared_ptr<void>> lock_pair(const Context& context, const StorePair& stores,
                                                    const std::string& state_directory);

}  // namespace godwit::transfer
