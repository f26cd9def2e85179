#pragma once

#include <memory>

#include "store/file/file_tree.h"
#include "store/store.h"
#include "world/bulkhead.h"

namespace godwit::file {

/// Lists the tree in key order. Holds one sorted directory in memory per level of depth.
[[nodiscard]] std::unique_ptr<Listing> list_tree(Bulkhead threads, std::shared_ptr<const Tree> tree,
                                                 const ListOptions& options, Where where);

}  // namespace godwit::file
