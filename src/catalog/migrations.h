#pragma once

#include "kv/database.h"

namespace godwit::catalog {

/// Brings a catalog that an earlier release wrote to kFormat, one format at a time. After a crash
/// or an error, the next call continues with the interrupted step. An empty database is unchanged.
///
/// Errors: unsupported, before any change, if the format is too new or too old; corrupted; database
/// errors. Blocks, and may read every row. Nothing else may write to `database` during the call.
[[nodiscard]] Result<void> migrate(kv::Database& database);

}  // namespace godwit::catalog
