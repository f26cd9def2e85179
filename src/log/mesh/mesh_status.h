#pragma once

#include "log/mesh/mesh_set.h"

namespace godwit::mesh {

/// Returns the number of stores that must hold a write in `mode`.
[[nodiscard]] std::size_t write_quorum_for(MeshSet& set, Mode mode);

/// Returns the status of all stores, without the failures of background work.
[[nodiscard]] GroupStatus status_of(World& world, MeshSet& set);

}  // namespace godwit::mesh
