#pragma once

#include <memory>
#include <mutex>
#include <string>

#include "store/disk_reserve.h"
#include "store/rocksdb/uploads.h"
#include "world/disk.h"

namespace godwit::rocks {

/// An open database and its components. The database stays open while a reference exists.
struct Tables {
  explicit Tables(std::unique_ptr<kv::Database> opened, kv::Durability durability,
                  std::shared_ptr<DiskReserve> of_disk)
      : reserve(std::move(of_disk)),
        database(std::move(opened)),
        bodies(*database),
        objects(*database, bodies, durability),
        uploads(*database, bodies, objects) {}

  std::shared_ptr<DiskReserve> reserve;
  std::unique_ptr<kv::Database> database;
  Bodies bodies;
  Objects objects;
  Uploads uploads;
};

enum class OnMissing : std::uint8_t { error, empty };

struct DatabaseDirOptions {
  std::string directory;
  kv::DatabaseOptions database;
  kv::Durability durability = kv::Durability::now;
  OnMissing missing = OnMissing::error;
  std::shared_ptr<DiskReserve> reserve = std::make_shared<DiskReserve>();
};

/// A database directory, opened on first use. RocksDB allows only one open handle, so the stores of
/// a process share the `DatabaseDir`, with the options of the first store. Thread-safe.
class DatabaseDir {
 public:
  DatabaseDir(kv::Engine& engine, Disk& disk, DatabaseDirOptions options)
      : engine_(engine),
        disk_(disk),
        options_(std::move(options)),
        root_(disk.root(options_.directory, Links::follow)) {}

  /// Returns the database, opening it if needed. Blocks.
  /// Errors: any from `kv::Engine::open`; not_found if there is no store and `OnMissing::error` is
  /// set; unsupported if the database is not a godwit store of this format.
  [[nodiscard]] Result<std::shared_ptr<Tables>> tables();
  /// Returns an identifier of the directory now at the database's path, or "" if missing. Blocks.
  [[nodiscard]] Result<std::string> name() const;
  /// Like `name`, but fails with unavailable if the directory given to `bind` was replaced by a
  /// directory without a database, such as the empty mount point of an unmounted disk.
  [[nodiscard]] Result<std::string> name_of_store();
  /// Restricts future opens to the directory identified by `name`. A database open in another
  /// directory is closed after its last use.
  void bind(std::string name);

 private:
  [[nodiscard]] Result<std::shared_ptr<Tables>> open();
  [[nodiscard]] Result<void> check_bound() const;
  [[nodiscard]] Result<void> check_format(kv::Database& database) const;
  [[nodiscard]] std::unexpected<Error> no_store() const;

  kv::Engine& engine_;
  Disk& disk_;
  const DatabaseDirOptions options_;
  std::unique_ptr<Root> root_;
  std::mutex opening_;
  std::string bound_;   ///< identifier that the directory must have; empty accepts any
  std::string opened_;  ///< identifier of the directory that `tables_` was opened in
  std::shared_ptr<Tables> tables_;
};

}  // namespace godwit::rocks
