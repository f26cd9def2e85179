#pragma once

#include <optional>
#include <vector>

#include "replica/peer.h"

namespace godwit::replica {

/// Whether this node was restored from a backup together with its stores: other nodes know of more
/// writes of its replicas than these do. Waits for the first node that answers; absent: none did
/// until `context` ended.
[[nodiscard]] asio::awaitable<std::optional<bool>> was_restored_from_backup(
    const Context& context, const std::vector<const Peer*>& own,
    const std::vector<RemoteReplica*>& others);

}  // namespace godwit::replica
