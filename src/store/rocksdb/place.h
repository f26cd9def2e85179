#pragma once

#include <memory>
#include <mutex>
#include <string>

#include "store/rocksdb/uploads.h"
#include "world/disk.h"

namespace godwit::rocks {

/// What is in one open database. Whoever has it keeps the database open.
struct Tables {
  explicit Tables(std::unique_ptr<kv::Database> opened, kv::Durability durability)
      : database(std::move(opened)),
        bodies(*database),
        objects(*database, bodies, durability),
        uploads(*database, bodies, objects) {}

  std::unique_ptr<kv::Database> database;
  Bodies bodies;
  Objects objects;
  Uploads uploads;
};

enum class OnMissing : std::uint8_t { error, empty };

struct PlaceOptions {
  std::string directory;
  kv::DatabaseOptions database;
  kv::Durability durability = kv::Durability::now;
  OnMissing missing = OnMissing::error;
};

/// A directory with a database, which the first call opens. Stores of one process share it, since
/// it can be open only once; what the first of them wanted holds. Thread-safe.
class Place {
 public:
  Place(kv::Engine& engine, Disk& disk, PlaceOptions options)
      : engine_(engine),
        disk_(disk),
        options_(std::move(options)),
        root_(disk.root(options_.directory, Links::follow)) {}

  /// Blocks. Failure: of kv::Engine::open; not_found where there is no store, unless it was to be
  /// made; unsupported for a database of something else.
  [[nodiscard]] Result<std::shared_ptr<Tables>> tables();
  /// Of the directory that is there now: see Root. Blocks. "": there is none.
  [[nodiscard]] Result<std::string> name() const;
  /// The same, of a store. Failure: unavailable where another directory without a database is in
  /// its place: that may lie beneath a disk that is not mounted.
  [[nodiscard]] Result<std::string> name_of_store();
  /// From now on no other directory is opened. One that is open and another one is closed, when
  /// nobody uses it any more.
  void bind(std::string name);

 private:
  [[nodiscard]] Result<std::shared_ptr<Tables>> open();
  [[nodiscard]] Result<void> check_bound() const;
  [[nodiscard]] Result<void> check_format(kv::Database& database) const;
  [[nodiscard]] std::unexpected<Error> not_there() const;

  kv::Engine& engine_;
  Disk& disk_;
  const PlaceOptions options_;
  std::unique_ptr<Root> root_;
  std::mutex opening_;
  std::string bound_;   ///< "": any
  std::string opened_;  ///< name of the directory that `tables_` are in
  std::shared_ptr<Tables> tables_;
};

}  // namespace godwit::rocks
