#pragma once

#include <optional>
#include <vector>

#include "replica/state/peer.h"

namespace godwit::replica {

/// Returns true if this node was restored from a backup together with its stores, that is, if
/// another node has seen writes by the `own` replicas that their catalogs lack. Uses the first
/// node that responds. Returns nullopt if none responds before `context` ends, unless the catalogs
/// know of no own write: then each node is asked only once, and silence gives false.
[[nodiscard]] asio::awaitable<std::optional<bool>> was_restored_from_backup(
    const Context& context, const std::vector<const Peer*>& own,
    const std::vector<RemoteReplica*>& others);

}  // namespace godwit::replica
