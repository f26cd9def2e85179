#pragma once

#include "replica/state/replica_core.h"

namespace godwit::replica {

/// Returns a peer's record that has replaced the version `lost` of `key`, or nullopt. Call after a
/// repair has failed with `failure`, while the peers' catalogs are being rebuilt. Such a catalog
/// can name a replacement that was itself overwritten, so this call waits briefly for a peer whose
/// store contradicts its catalog. Cost: a HEAD per peer. Errors: those of the catalogs and of
/// `context`. Thread safety: engine executor only.
[[nodiscard]] Task<std::optional<catalog::Record>> find_stored_replacement(const Context& context,
                                                                           const ReplicaCore& core,
                                                                           const std::string& key,
                                                                           catalog::Dot lost,
                                                                           Code failure);

}  // namespace godwit::replica
