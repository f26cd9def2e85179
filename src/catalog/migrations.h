#pragma once

#include <span>

#include "catalog/rows.h"

namespace godwit::catalog {

/// The step from one format to the next. The new format is recorded only after the step has
/// finished, so the step must accept any prefix of its own writes, and so must the older release.
using Migration = Result<void> (*)(kv::Database& database, ReplicaState& self);

/// Brings a catalog that an earlier release wrote to kFormat, one format at a time. After a crash
/// or an error, the next call continues with the interrupted step. An empty database is unchanged.
///
/// Errors: unsupported, before any change, if the format is too new or too old; corrupted; database
/// errors. Blocks, and may read every row. Nothing else may write to `database` during the call.
[[nodiscard]] Result<void> migrate(kv::Database& database);
/// Like `migrate`, with the given steps, of which the last leads to kFormat.
[[nodiscard]] Result<void> migrate(kv::Database& database, std::span<const Migration> steps);

}  // namespace godwit::catalog
