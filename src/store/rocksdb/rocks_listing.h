#pragma once

#include <memory>
#include <string>

#include "store/rocksdb/calls.h"

namespace godwit::rocks {

/// Lists the objects whose keys start with `root`, and strips `root` from the returned keys.
[[nodiscard]] std::unique_ptr<Listing> list_objects(const Calls& calls, const std::string& root,
                                                    const ListOptions& options, Where place);

}  // namespace godwit::rocks
