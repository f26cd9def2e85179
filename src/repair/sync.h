#pragma once

#include "godwit/verification.h"
#include "group/group.h"

namespace godwit::repair {

/// Imports external changes, waits for the target to catch up, and scans the target. Syncs the
/// target named `only`, or all targets if `only` is empty. See ReplicationManager for costs and
/// errors. Thread safety: engine executor only, where `progress` also runs.
[[nodiscard]] Task<SyncAllReport> sync(const Context& context, group::Group& stores,
                                       std::string only, const ProgressSink& progress);

}  // namespace godwit::repair
