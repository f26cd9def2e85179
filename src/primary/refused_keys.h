#pragma once

#include "group/replica_set.h"

namespace godwit::primary {

/// Adds to `report.at_risk` the objects that the store of `to` cannot hold, and so cannot serve as
/// the primary. Clears `report.exact` if some of them could not be listed before `context` ended.
[[nodiscard]] asio::awaitable<void> add_refused_keys(const Context& context,
                                                     const group::ReplicaSet& replicas,
                                                     const replica::Peer& to, MoveReport& report);

}  // namespace godwit::primary
