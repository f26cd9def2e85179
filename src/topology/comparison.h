#pragma once

#include <functional>
#include <string>

#include "godwit/verification.h"
#include "topology/multi_primary.h"

/// Whether a target holds what the primary holds, as the stores themselves say; and how it is made
/// to. See ReplicationManager for effect, cost and failure of each call. `progress` is called on
/// the engine's executor. Concurrency: engine executor; any number at once.
namespace godwit::topology {

/// Takes a finding; the comparison goes on when it returns. A failure ends the comparison.
using FindingSink = std::function<Task<void>(Finding)>;

/// Fills `found` alone.
[[nodiscard]] Task<RepairReport> verify(const Context& context, MultiPrimary& stores,
                                        std::string target, VerifyOptions options,
                                        const FindingSink& sink);
[[nodiscard]] Task<RepairReport> repair(const Context& context, MultiPrimary& stores,
                                        std::string target, RepairOptions options,
                                        const FindingSink& sink);
/// `only`: one target; "": all.
[[nodiscard]] Task<SyncAllReport> sync(const Context& context, MultiPrimary& stores,
                                       std::string only, const ProgressSink& progress);

/// Nothing can be brought there now. Failure: not_found for one that was removed;
/// precondition_failed for one that is paused; unavailable for one that does not answer.
[[nodiscard]] Result<void> check_takes_copies(const Member& target);

}  // namespace godwit::topology
