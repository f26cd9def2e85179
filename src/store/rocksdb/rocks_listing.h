#pragma once

#include <memory>
#include <string>

#include "store/rocksdb/table_access.h"

namespace godwit::rocks {

/// Lists the objects whose keys start with `root`, and strips `root` from the returned keys.
[[nodiscard]] std::unique_ptr<Listing> list_objects(const TableAccess& access,
                                                    const std::string& root,
                                                    const ListOptions& options, Where where);

}  // namespace godwit::rocks
