#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "catalog/rows.h"
#include "sim/swarm/inspection.h"
#include "support/sim/sim_engine.h"

namespace godwit::swarm {

/// The rows of several catalogs at one instant, by directory.
using Catalogs = std::map<std::string, kv::SimEngine::RowViews>;

/// Checks the invariants that are too expensive for assertions:
///
/// 1. The change feed, the other indexes and the counts follow from the entries (catalog/rows.h).
/// 2. The versions of an entry are sorted, and have the key's latest epoch.
/// 3. A key has at most one intent, and the version vector covers no pending local write.
/// 4. No replica knows a write or a feed position that its origin has forgotten.
/// 5. If a version vector covers a write, the replica holds or has replaced the write.
/// 6. A target can find every key that is ahead of its last complete cut.
///
/// REQUIRES: no catalog was damaged or restored from a backup.
[[nodiscard]] std::vector<Violation> check_catalogs(const Catalogs& catalogs, MemberSet members);

/// Returns true if `target` lacks a write of another replica, but has a later write of that
/// replica.
[[nodiscard]] bool has_skipped_write(const Catalogs& catalogs, catalog::ReplicaId target);

}  // namespace godwit::swarm
