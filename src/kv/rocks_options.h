#pragma once

#include <rocksdb/options.h>

#include "kv/database.h"

namespace godwit::kv {

/// Returns the RocksDB configuration. `options.memory` bounds write buffers and block cache
/// together. Background threads, open files and logs have fixed limits.
[[nodiscard]] rocksdb::Options rocks_options(const DatabaseOptions& options);

}  // namespace godwit::kv
