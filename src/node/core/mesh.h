#pragma once

#include "mesh/mesh_group.h"
#include "node/core/primary.h"

// Implements the interface for a group without a primary.
namespace godwit::node {

/// The part of `open_log_group` for such a group.
[[nodiscard]] Task<std::unique_ptr<OpenGroup>> open_mesh(const Context& context,
                                                         const GroupConfig& config,
                                                         LogGroupSetup setup);

// `stores` must outlive the results.
[[nodiscard]] std::unique_ptr<Archive> archive_of(mesh::MeshSet& stores);
[[nodiscard]] std::unique_ptr<Upkeep> upkeep_of(mesh::MeshSet& stores, FailureLog& failures);

}  // namespace godwit::node
