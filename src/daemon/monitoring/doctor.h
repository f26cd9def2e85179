#pragma once

#include <optional>
#include <string>
#include <vector>

#include "daemon/common/checks.h"
#include "daemon/common/json.h"
#include "daemon/monitoring/attention.h"
#include "godwit/status.h"
#include "json/shape.h"
#include "node/config/group_config.h"
#include "world/disk.h"

// Checks the daemon's setup against best practices, and adds the current problems (problems.h). No
// check restates a problem. Does no I/O: the caller gathers the facts.
namespace godwit::daemon {

/// The inputs for checking a group.
struct GroupFacts {
  GroupConfig config;
  bool detects = false;             ///< external change detection is enabled
  std::vector<Attention> problems;  ///< as in the status
  bool open = true;                 ///< if false, the fields below are not set
  GroupStatus status;
  Json last_drill;                      ///< from `DrillRecord::last`
  std::vector<StoreProbe> probes;       ///< empty unless the stores were probed
  std::optional<Result<void>> witness;  ///< set if the group has a witness, and it was probed
};

/// The inputs for all checks.
struct Facts {
  NodeFacts node;
  std::vector<GroupFacts> groups;
  std::vector<CheckResult> exposure = {};  ///< the findings of exposure.h
};

/// Runs all checks. Returns the results, including passes, most severe first.
[[nodiscard]] std::vector<CheckResult> examine(const Facts& facts);

}  // namespace godwit::daemon
