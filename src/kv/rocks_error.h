#pragma once

#include <string_view>

#include "godwit/error.h"

namespace rocksdb {
class Status;
}

namespace godwit::kv {

/// Converts a failed RocksDB status to an Error whose message starts with `doing`: "open /d: …".
/// This is the only place that parses RocksDB's messages.
/// Codes: no_space; permission_denied; precondition_failed if the database is locked; corrupted,
/// with a recovery hint; unsupported for files from a newer RocksDB; otherwise unavailable.
[[nodiscard]] Error error_of(const rocksdb::Status& status, std::string_view doing);

/// Returns a `corrupted` error, with the recovery hint, for damage that godwit itself detected.
[[nodiscard]] Error damaged(std::string_view doing, std::string_view what);

}  // namespace godwit::kv
