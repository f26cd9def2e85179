#pragma once

namespace rocksdb {
class Env;
}

namespace godwit::kv {

/// Returns a RocksDB environment that makes new files accessible only to their owner, regardless of
/// the umask. The files hold user data, and RocksDB would create them world-readable. The
/// environment lives as long as the process.
[[nodiscard]] rocksdb::Env& private_files();

}  // namespace godwit::kv
