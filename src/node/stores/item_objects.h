#pragma once

#include <memory>

#include "godwit/store.h"
#include "store/store.h"

namespace godwit::node {

/// Adapts an application's ItemStore to the Store interface. The body of "KEY" is the unmodified
/// item "KEY", and its metadata is the item ".godwit/objects/KEY".
///
/// Two items cannot be written atomically. The metadata item is therefore written first and
/// describes both the old and the new body, by hash, so either body finds its own metadata.
/// Thread safety: as for Store. Each call runs on its own thread, which is abandoned if the
/// application's code hangs.
[[nodiscard]] std::unique_ptr<Store> make_item_objects(World& world,
                                                       std::shared_ptr<ItemStore> items);

}  // namespace godwit::node
