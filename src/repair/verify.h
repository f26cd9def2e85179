#pragma once

#include <functional>
#include <string>

#include "godwit/verification.h"
#include "group/group.h"
#include "group/interface/queries.h"

/// Verify and repair: comparing the objects of a target with those of the primary, and fixing
/// the differences. See ReplicationManager for the effects, costs and errors.
/// Thread safety: engine executor only, where `progress` also runs. Calls may run concurrently.
namespace godwit::repair {

/// Compares without repairing. Sets only the `found` field of the report.
[[nodiscard]] Task<RepairReport> verify(const Context& context, group::Group& stores,
                                        std::string target, VerifyOptions options,
                                        const FindingSink& sink);
[[nodiscard]] Task<RepairReport> repair(const Context& context, group::Group& stores,
                                        std::string target, RepairOptions options,
                                        const FindingSink& sink);

}  // namespace godwit::repair
