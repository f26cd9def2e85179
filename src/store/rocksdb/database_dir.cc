#include "store/rocksdb/database_dir.h"

#include <utility>

namespace godwit::rocks {
namespace {

/// A file that every RocksDB database has.
const std::string kDatabaseFile = "/CURRENT";

}  // namespace

Result<std::shared_ptr<Tables>> DatabaseDir::tables() {
  const std::lock_guard lock(opening_);
  if (!tables_) {
    GODWIT_TRY(tables_, open());
  }
  return tables_;
}

Result<std::string> DatabaseDir::name() const {
  auto name = root_->name();
  if (!name && name.error().code() == Code::not_found) return std::string();
  return name;
}

Result<std::string> DatabaseDir::name_of_store() {
  GODWIT_TRY(std::string current, name());
  const std::lock_guard lock(opening_);
  const bool is_other = !bound_.empty() && current != bound_;
  if (!is_other || disk_.stat(options_.directory + kDatabaseFile)) return current;
  return fail(Error(Code::unavailable, "the path is missing or points to another directory")
                  .with_hint("mount the disk, or restore the original directory"));
}

void DatabaseDir::bind(std::string name) {
  const std::lock_guard lock(opening_);
  bound_ = std::move(name);
  if (tables_ && !bound_.empty() && !opened_.empty() && opened_ != bound_) tables_.reset();
}

Result<void> DatabaseDir::check_bound() const {
  if (bound_.empty()) return {};
  const Result<std::string> current = name();
  if (current && current->compare(bound_) == 0) return {};
  return fail(Error(Code::unavailable, options_.directory + " is missing or was replaced")
                  .with_hint("mount the disk, or restore the original directory"));
}

Result<std::shared_ptr<Tables>> DatabaseDir::open() {
  GODWIT_CHECK(check_bound());
  if (options_.missing == OnMissing::error) {
    // Do not create a directory for a mistyped path.
    const Result<FileStat> directory = disk_.stat(options_.directory);
    if (!directory && directory.error().code() == Code::not_found) return no_store();
  }
  GODWIT_TRY(std::unique_ptr<kv::Database> database,
             engine_.open(options_.directory, options_.database));
  GODWIT_CHECK(check_format(*database));
  auto tables =
      std::make_shared<Tables>(std::move(database), options_.durability, options_.reserve);
  GODWIT_CHECK(tables->bodies.sweep());
  GODWIT_TRY(opened_, name());
  return tables;
}

Result<void> DatabaseDir::check_format(kv::Database& database) const {
  GODWIT_TRY(const auto format, database.get(kFormatRow));
  if (format == kFormat) return {};
  const kv::Range any{.max_rows = 1};
  GODWIT_TRY(const std::vector<kv::Row> rows, database.scan(any));
  if (!rows.empty()) {
    return fail(Code::unsupported,
                options_.directory + " holds a database of another program or a newer godwit");
  }
  if (options_.missing == OnMissing::error) return no_store();
  kv::Batch batch;
  batch.put(kFormatRow, kFormat);
  return database.write(batch, kv::Durability::now);
}

std::unexpected<Error> DatabaseDir::no_store() const {
  return fail(Error(Code::not_found, "there is no store in " + options_.directory)
                  .with_hint("check the path, or set missing=empty to create an empty store"));
}

}  // namespace godwit::rocks
