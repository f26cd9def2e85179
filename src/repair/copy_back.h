#pragma once

#include <string>

#include "godwit/verification.h"
#include "group/group.h"

// Implements RepairOptions::copy_back. Thread safety: engine executor only.
namespace godwit::repair {

/// Checks that the group and the other `options` permit `copy_back`. Errors: invalid_argument.
[[nodiscard]] Result<void> check_may_copy_back(const group::Group& stores,
                                               const RepairOptions& options);

/// Copies `key` to the store of `primary` if another program has written the key to `target`, and
/// only there. Returns true if it did; the primary then imports the copy as an external change.
/// Errors: those of the stores; precondition_failed if either object changes meanwhile.
[[nodiscard]] Task<bool> copy_back(const Context& context, replica::Replica& target,
                                   replica::Peer& primary, const std::string& key);

}  // namespace godwit::repair
