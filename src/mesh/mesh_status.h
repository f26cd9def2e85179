#pragma once

#include "mesh/mesh_set.h"

namespace godwit::mesh {

/// Returns the status of all stores, without the failures of background work.
[[nodiscard]] GroupStatus status_of(World& world, MeshSet& set);

}  // namespace godwit::mesh
