#pragma once

#include <string>

#include "node/interface/offline.h"
#include "store/store.h"

namespace godwit::node {

/// Adds the system records that `group` wrote to `store`, which may be one shard's view, to
/// `inventory`. Writes nothing. Errors: store errors.
[[nodiscard]] Task<void> add_to_inventory(const Context& context, Store& store,
                                          const std::string& cluster_secret, Inventory& inventory);

}  // namespace godwit::node
