#pragma once

#include "sim/swarm/run.h"

namespace godwit::swarm {

/// Runs a plan with `Ingredient::lost_disks`: a series of backup jobs, each with an empty disk. A
/// job lists the store, adds a backup, deletes older backups, and reads and writes shared keys. The
/// last job meets no fault. README.md lists the promises that are checked.
[[nodiscard]] Report run_with_lost_disks(const Plan& plan, Detail detail);

}  // namespace godwit::swarm
