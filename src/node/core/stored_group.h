#pragma once

#include "primary/replica_set.h"

namespace godwit::node {

/// Returns the name under which another program has created the group of `stores`, or "" if the
/// configured names apply. Only a process with new catalogs adopts a name, which the catalogs then
/// keep. `stores` begins with the configured primary. Errors: the catalogs'.
[[nodiscard]] Task<std::string> recall_stored_group(const Context& context,
                                                    std::span<const log::ReplicaSet::Setup> stores);

}  // namespace godwit::node
