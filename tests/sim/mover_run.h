#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "sim/scenario.h"

namespace godwit::sim {

/// The result of one simulation run.
struct Outcome {
  std::vector<std::string> violations;  ///< empty if all checks passed
  std::uint64_t trace = 0;              ///< hash of the run; equal for equal seeds
  Duration simulated{};                 ///< elapsed simulated time
  std::uint64_t copies = 0;
  std::uint64_t failures = 0;  ///< failed copies, listings and runs; proves faults were injected
  std::uint64_t crashes = 0;
  std::uint64_t doubts = 0;   ///< objects reported as possibly damaged by a power loss
  std::uint64_t audits = 0;   ///< verify, repair and gc runs
  std::uint64_t resumed = 0;  ///< copies resumed from a checkpoint
  std::map<std::string, std::uint64_t> coverage_marks;  ///< hit count of each rare code path
};

/// Repeatedly syncs a changing source to a target under the scenario's faults, cancellations and
/// crashes (with a restart on the same disk). Then ends the faults and syncs once more.
///
/// Oracles, checked after each sync and each crash:
/// 1. Each target object is a version that the source had, with that version's metadata and, in a
///    directory, its time. No temporary, torn or mixed object is ever visible.
/// 2. An object that the source held throughout is not deleted from the target.
/// 3. The target holds each acknowledged version or a later one. If the store fsyncs each put, this
///    also holds after a power loss. If it fsyncs at the end of a sync, exactly the objects damaged
///    by a power loss are reported as doubtful.
/// 4. After a successful sync, the target equals the source in every object that did not change
///    during the sync, and the counts add up.
/// 5. A sync that resumes a killed sync resends only the parts that were in flight.
/// 6. Between syncs the target is damaged, and `verify`, `repair` and `gc` run: see audit.h.
///
/// At the end, one sync makes the target equal to the source, `verify` confirms this, and a second
/// sync has nothing to do. Temporary files remain only after a crash, and a gc removes them all.
[[nodiscard]] Outcome simulate(const Scenario& scenario, std::uint64_t seed);

}  // namespace godwit::sim
