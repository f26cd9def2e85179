#pragma once

#include "kv/database.h"

namespace rocksdb {
class Env;
}

namespace godwit::kv {

/// Opens on-disk RocksDB databases.
///
/// Each batch is one checksummed record in the write-ahead log. `open` drops an incomplete final
/// record as torn by a crash. If intact records follow the damage, `open` fails with `corrupted`
/// and changes nothing.
/// After a failed write the database stays readable. The next write first reopens the database
/// without the failed batch, and fails for as long as the disk is full or broken. Each database
/// holds a `Ballast`, which is large enough for that reopening.
class RocksEngine final : public Engine {
 public:
  /// Uses the real file system.
  RocksEngine();
  /// Uses `env`, which must outlive all databases. For tests that inject faults.
  explicit RocksEngine(rocksdb::Env& env) : env_(env) {}

  [[nodiscard]] Result<std::unique_ptr<Database>> open(const std::string& directory,
                                                       const DatabaseOptions& options) override;

 private:
  rocksdb::Env& env_;
};

}  // namespace godwit::kv
