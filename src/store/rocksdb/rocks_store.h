#pragma once

#include "kv/database.h"
#include "store/registry.h"

namespace godwit::rocks {

/// The `rocksdb:///DIR//PREFIX` store (see README.md). `engine` must outlive the stores. Stores
/// opened through the same SchemeInfo share one database per directory.
[[nodiscard]] SchemeInfo rocksdb_scheme(kv::Engine& engine);

}  // namespace godwit::rocks
