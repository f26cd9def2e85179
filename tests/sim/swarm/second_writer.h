#pragma once

#include "sim/swarm/run.h"

namespace godwit::swarm {

/// Runs a program that uses the library, and a second program, with a `data_dir` of its own, that
/// opens the same stores for writing while the first program runs or is frozen. godwit may refuse
/// any call of either program. After both have ended, a third program checks that:
///
/// 1. it can open the stores, read and write;
/// 2. each key's last acknowledged write, of either program, is in effect or awaits review;
/// 3. every store holds the objects that it has read.
[[nodiscard]] Report run_with_second_writer(const Plan& plan, Detail detail);

}  // namespace godwit::swarm
