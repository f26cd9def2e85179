#pragma once

#include <functional>
#include <memory>

#include "store/shard.h"
#include "store/store.h"

namespace godwit {

/// Checks that a whole store is divided as the shard assumes.
using LayoutCheck = std::function<Task<void>(const Context&, Store& whole)>;

/// Returns the part of `store` that belongs to `shard`. The objects of other shards appear absent,
/// and writing one fails with invalid_argument. Keys below `.godwit/` move to the shard's folder.
/// `check` runs before each read of the shard's marker, and its error fails that read.
[[nodiscard]] std::unique_ptr<Store> with_shard_view(std::unique_ptr<Store> store, Shard shard,
                                                     LayoutCheck check);

}  // namespace godwit
