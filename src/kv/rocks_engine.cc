#include "kv/rocks_engine.h"

#include <fmt/format.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/write_batch.h>
#include <rocksdb/write_buffer_manager.h>

#include <atomic>
#include <chrono>
#include <filesystem>
#include <mutex>
#include <shared_mutex>
#include <utility>

#include "kv/ballast.h"
#include "kv/private_files.h"
#include "kv/rocks_cursor.h"
#include "kv/rocks_error.h"
#include "kv/rocks_log.h"
#include "kv/rocks_options.h"
#include "kv/row_cache.h"

namespace godwit::kv {
namespace {

/// The ballast exceeds the write buffers, which reopening writes to the disk, by this much.
constexpr Bytes kSpareBallast = 4 * kMiB;
constexpr std::chrono::milliseconds kBallastCheckInterval{100};
/// `reclaim_space` pauses for this multiple of its last duration.
constexpr int kReclaimPauseFactor = 4;
/// The row cache gets this part of the memory. A lookup in RocksDB costs 8,000 instructions.
constexpr Bytes kRowCacheDivisor = 16;

rocksdb::Slice slice(std::string_view text) { return {text.data(), text.size()}; }

Result<void> check(const rocksdb::Status& status, std::string_view doing) {
  if (!status.ok()) return fail(error_of(status, doing));
  return {};
}

rocksdb::Status add(const Batch::Change& change, rocksdb::WriteBatch& batch) {
  switch (change.kind) {
    case Batch::Kind::put: return batch.Put(change.key, change.value);
    case Batch::Kind::erase: return batch.Delete(change.key);
    case Batch::Kind::single_delete: return batch.SingleDelete(change.key);
    case Batch::Kind::erase_range:
      // RocksDB rejects a reversed range.
      if (change.key >= change.value) return rocksdb::Status::OK();
      return batch.DeleteRange(change.key, change.value);
  }
  return rocksdb::Status::OK();
}

using OpenedDb = Result<std::unique_ptr<rocksdb::DB>>;

enum class Access : std::uint8_t { read, write };

std::size_t count_tables(rocksdb::Env& env, const std::string& directory) {
  std::vector<std::string> names;
  if (!env.GetChildren(directory, &names).ok()) return 0;
  const auto tables =
      std::ranges::count_if(names, [](auto& name) { return name.ends_with(".sst"); });
  return static_cast<std::size_t>(tables);
}

/// Opens the database and, if the file limit allows, all its tables. By default RocksDB opens only
/// a few tables up front and the rest on first use.
rocksdb::Status open_to_write(rocksdb::Options options, const std::string& directory,
                              rocksdb::DB** db) {
  constexpr std::size_t kOpenedAnyway = 16;
  const std::size_t tables = count_tables(*options.env, directory);
  const int max_files = options.max_open_files;
  const bool all = tables > kOpenedAnyway && tables < static_cast<std::size_t>(max_files);
  if (all) options.max_open_files = -1;
  rocksdb::Status status = rocksdb::DB::Open(options, directory, db);
  if (all && status.ok()) {
    status = (*db)->SetDBOptions({{"max_open_files", std::to_string(max_files)}});
  }
  return status;
}

OpenedDb open_db(const rocksdb::Options& options, const std::string& directory, Access access) {
  rocksdb::DB* db = nullptr;
  const rocksdb::Status status = access == Access::read
                                     ? rocksdb::DB::OpenForReadOnly(options, directory, &db)
                                     : open_to_write(options, directory, &db);
  std::unique_ptr<rocksdb::DB> opened(db);
  GODWIT_CHECK(check(status, "open " + directory));
  return opened;
}

class RocksDatabase final : public Database {
 public:
  RocksDatabase(rocksdb::Options options, const std::string& directory,
                std::unique_ptr<rocksdb::DB> db, Bytes row_cache)
      : options_(std::move(options)),
        directory_(directory),
        reading_("read " + directory),
        writing_("write " + directory),
        db_(std::move(db)),
        cache_(row_cache),
        ballast_(directory) {
    ballast_.grow(kSpareBallast);
  }

  [[nodiscard]] Result<std::optional<std::string>> get(std::string_view key) override {
    const std::shared_lock lock(use_);
    GODWIT_CHECK(check_open());
    if (auto cached = cache_.find(key)) return std::move(cached->value);
    std::optional<std::string> value;
    GODWIT_CHECK(check(load(key, rocksdb::kReadAllTier, value), reading_));
    return value;
  }

  [[nodiscard]] std::optional<Cached> get_cached(std::string_view key) override {
    const std::shared_lock lock(use_, std::try_to_lock);
    if (!lock.owns_lock() || !check_open()) return std::nullopt;
    std::optional<Cached> row = cache_.find(key);
    if (!row && !load(key, rocksdb::kBlockCacheTier, row.emplace().value).ok()) row.reset();
    return row;
  }

  [[nodiscard]] Result<void> write(const Batch& batch, Durability durability) override {
    tend_ballast();
    GODWIT_CHECK(recover());
    Result<void> written = write_once(batch, durability);
    const bool is_full = !written && written.error().code() == Code::no_space;
    // The recovery removes the failed batch from the log, so the batch is applied only once.
    if (is_full && release_ballast() && recover()) return write_once(batch, durability);
    return written;
  }

  [[nodiscard]] Result<void> reclaim_space() override {
    const std::unique_lock only_caller(reclaiming_, std::try_to_lock);
    const auto begun = now();
    if (!only_caller || begun < next_reclaim_) return {};
    GODWIT_CHECK(recover());
    Result<void> compacted = compact();
    next_reclaim_ = now() + kReclaimPauseFactor * (now() - begun);
    return compacted;
  }

  [[nodiscard]] Result<std::vector<Row>> scan(const Range& range) override {
    const std::shared_lock lock(use_);
    GODWIT_CHECK(check_open());
    RocksCursor at(*db_, empty_ranges_, {range.first, range.end});
    std::vector<Row> rows;
    for (Bytes bytes = 0; at.has_row() && rows.size() < range.max_rows;) {
      bytes += at.key().size() + at.value().size();
      if (!rows.empty() && bytes > range.max_bytes) break;
      rows.push_back({std::string(at.key()), std::string(at.value())});
      if (rows.size() < range.max_rows) at.next();
    }
    GODWIT_CHECK(check(at.status(), reading_));
    return rows;
  }

  [[nodiscard]] Result<void> walk(const std::string& first, const std::string& end,
                                  const RowVisitor& visit) override {
    GODWIT_ASSERT(!end.empty());
    const std::shared_lock lock(use_);
    GODWIT_CHECK(check_open());
    RocksCursor at(*db_, empty_ranges_, {first, end});
    while (at.has_row()) {
      const WalkStep step = visit(at.key(), at.value());
      if (step.stops) break;
      at.next(step.skip_to);
    }
    return check(at.status(), reading_);
  }

 private:
  [[nodiscard]] std::chrono::nanoseconds now() const {
    return std::chrono::nanoseconds(options_.env->NowNanos());
  }

  /// Reads a row into `value` and into the row cache. RocksDB reports a block that is not cached as
  /// an empty value. `KeyMayExist` is of no use here: it does not tell an error from an absent row.
  [[nodiscard]] rocksdb::Status load(std::string_view key, rocksdb::ReadTier tier,
                                     std::optional<std::string>& value) {
    const RowCache::Ticket ticket = cache_.reserve(key);
    rocksdb::ReadOptions options;
    options.read_tier = tier;
    const rocksdb::Status status = db_->Get(options, slice(key), &value.emplace());
    if (!status.ok() && !status.IsNotFound()) return status;
    if (status.IsNotFound()) value.reset();
    if (tier == rocksdb::kBlockCacheTier && value == "") return rocksdb::Status::Incomplete();
    cache_.fill(key, ticket, value);
    return rocksdb::Status::OK();
  }

  [[nodiscard]] Result<void> write_once(const Batch& batch, Durability durability) {
    rocksdb::WriteBatch changes;
    for (const Batch::Change& change : batch.changes()) {
      GODWIT_CHECK(check(add(change, changes), writing_));
    }
    const std::shared_lock lock(use_);
    GODWIT_CHECK(check_open());
    const EmptyRanges::Write announced(empty_ranges_, batch);
    const std::uint64_t sequence = db_->GetLatestSequenceNumber() + changes.Count();
    const RowCache::Ticket ticket = cache_.begin_write(batch);
    const rocksdb::Status status = write_to(*db_, changes, durability);
    cache_.end_write(batch, ticket, check(status, writing_));
    if (status.ok() && durability == Durability::now) durable_sequence_ = sequence;
    if (status.ok()) return {};
    stopped_ = true;
    // The batch may be in the write-ahead log despite the error, and reappear after a crash.
    return fail(error_of(status, writing_).with(Retry::never).with(Outcome::unknown));
  }

  /// Lets the ballast follow the write buffers. On a full disk, trades the ballast for a flush,
  /// which frees the log, and leaves half of the space to the other files that a delete writes.
  void tend_ballast() {
    const std::shared_lock lock(use_);
    const std::unique_lock only_caller(ballast_mutex_, std::try_to_lock);
    if (!only_caller || stopped_ || now() < next_ballast_check_) return;
    next_ballast_check_ = now() + kBallastCheckInterval;
    if (ballast_.release_if_full() && !db_->Flush({}).ok()) {
      stopped_ = true;  // `recover` reports the error if it persists
      return;
    }
    ballast_.grow(kSpareBallast + options_.write_buffer_manager->memory_usage());
  }

  bool release_ballast() {
    const std::lock_guard lock(ballast_mutex_);
    return ballast_.release();
  }

  /// Drops erased rows, and rewrites as many of the oldest blob files as half the free space holds.
  [[nodiscard]] Result<void> compact() {
    const std::shared_lock lock(use_);
    GODWIT_CHECK(check_open());
    const auto property = [this](const std::string& name) {
      std::uint64_t value = 0;
      return static_cast<double>(db_->GetIntProperty(name, &value) ? value : 0);
    };
    rocksdb::CompactRangeOptions how;
    how.blob_garbage_collection_policy = rocksdb::BlobGarbageCollectionPolicy::kDisable;
    rocksdb::Status status = db_->CompactRange(how, nullptr, nullptr);
    using Properties = rocksdb::DB::Properties;
    if (status.ok() && property(Properties::kLiveBlobFileGarbageSize) > 0) {
      const double room = static_cast<double>(ballast_.free_space()) / 2;
      how.blob_garbage_collection_policy = rocksdb::BlobGarbageCollectionPolicy::kForce;
      how.blob_garbage_collection_age_cutoff =
          std::min(1.0, room / property(Properties::kLiveBlobFileSize));
      how.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
      status = db_->CompactRange(how, nullptr, nullptr);
    }
    if (!status.ok()) stopped_ = true;
    return check(status, "compact " + directory_);
  }

  static rocksdb::Status write_to(rocksdb::DB& db, rocksdb::WriteBatch& changes,
                                  Durability durability) {
    const bool sync = durability == Durability::now;
    if (changes.Count() == 0) return sync ? db.SyncWAL() : rocksdb::Status::OK();
    rocksdb::WriteOptions options;
    options.sync = sync;
    return db.Write(options, &changes);
  }

  [[nodiscard]] Result<void> check_open() const {
    if (db_) return {};
    return fail(Code::unavailable, directory_ + " could not be reopened after a write failure");
  }

  /// Reopens the database after a failed write. RocksDB rejects all further writes, and its own
  /// `Resume` would append to a log whose tail may be torn.
  [[nodiscard]] Result<void> recover() {
    if (!stopped_) return {};
    const std::unique_lock lock(use_);
    if (!stopped_) return {};
    release_ballast();
    GODWIT_CHECK(check_space());
    if (db_) last_sequence_ = db_->GetLatestSequenceNumber();
    db_.reset();
    // Reopening can lose the changes that were not durable.
    empty_ranges_.clear();
    cache_.clear();
    GODWIT_CHECK(cut_logs(*options_.env, directory_, last_sequence_));
    OpenedDb again = reopen(Access::write);
    if (again) {
      db_ = *std::move(again);
      stopped_ = false;
      insufficient_space_ = 0;
      return {};
    }
    if (again.error().code() == Code::no_space) insufficient_space_ = ballast_.free_space();
    if (OpenedDb readable = reopen(Access::read)) {
      db_ = *std::move(readable);
    }
    return fail(std::move(again).error());
  }

  /// Opens the files again. Errors: also corrupted if the files were damaged or replaced, and lack
  /// a write that was reported as durable.
  [[nodiscard]] OpenedDb reopen(Access access) const {
    GODWIT_TRY(auto db, open_db(options_, directory_, access));
    if (db->GetLatestSequenceNumber() >= durable_sequence_) return db;
    return fail(Error(Code::corrupted, directory_ + " has lost durable writes")
                    .with_hint("check the disk, and restart godwit"));
  }

  /// Checks that the disk may have room to reopen the database, which writes the memtables to an
  /// SST. An attempt blocks all reads, so a failed attempt is repeated only with more space.
  [[nodiscard]] Result<void> check_space() const {
    std::uint64_t space = 0;
    const rocksdb::Status status = options_.env->GetFreeSpace(directory_, &space);
    const Bytes buffers = options_.write_buffer_manager->buffer_size();
    const Bytes needed = std::min(insufficient_space_, buffers) + Ballast::kMinFree;
    if (!status.ok() || space >= needed) return {};
    return fail(Code::no_space, fmt::format("{}: less than {} of disk space is free", writing_,
                                            format_bytes(needed)));
  }

  const rocksdb::Options options_;
  const std::string directory_;
  const std::string reading_;
  const std::string writing_;
  /// Held shared by all calls, and exclusively by `recover`.
  mutable std::shared_mutex use_;
  std::unique_ptr<rocksdb::DB> db_;
  RowCache cache_;
  EmptyRanges empty_ranges_;
  std::uint64_t last_sequence_ = 0;  // last visible sequence number when writes stopped
  std::atomic<std::uint64_t> durable_sequence_ = 0;  // writes up to here are on stable storage
  std::atomic<bool> stopped_ = false;
  Bytes insufficient_space_ = 0;  // the free space with which reopening has failed

  std::mutex ballast_mutex_;  // taken after `use_`
  Ballast ballast_;
  std::chrono::nanoseconds next_ballast_check_{};

  std::mutex reclaiming_;  // taken before `use_`
  std::chrono::nanoseconds next_reclaim_{};
};

/// Creates the directory and its parents, and fsyncs the new directory entries.
Result<void> make_directory(rocksdb::Env& env, const std::string& path) {
  if (env.FileExists(path).ok()) return {};
  const std::size_t slash = path.find_last_of('/');
  const std::string parent = slash == 0 || slash == std::string::npos ? "/" : path.substr(0, slash);
  if (parent != "/") GODWIT_CHECK(make_directory(env, parent));
  const std::string doing = "make " + path;
  GODWIT_CHECK(check(env.CreateDirIfMissing(path), doing));
  std::unique_ptr<rocksdb::Directory> names;
  GODWIT_CHECK(check(env.NewDirectory(parent, &names), doing));
  return check(names->Fsync(), doing);
}

/// Checks that opening would recover every intact log record. The check is read-only, because a
/// real open discards the records that it skips. Also frees the ballast for the open, which is safe
/// only under the lock.
/// Errors: corrupted; precondition_failed if another process has the database open.
Result<void> prepare_to_open(const rocksdb::Options& options, const std::string& directory) {
  const std::string doing = "open " + directory;
  rocksdb::FileLock* lock = nullptr;
  GODWIT_CHECK(check(options.env->LockFile(directory + "/LOCK", &lock), doing));
  Ballast(directory).release();
  const Result<LogSurvey> survey = survey_logs(*options.env, directory);
  GODWIT_CHECK(check(options.env->UnlockFile(lock), doing));
  if (!survey) return fail(Error(survey.error()));
  if (survey->damage.empty() || survey->last_sequence == 0) return {};
  GODWIT_TRY(const auto db, open_db(options, directory, Access::read));
  if (db->GetLatestSequenceNumber() >= survey->last_sequence) return {};
  return fail(damaged(doing, survey->damage + " is not a valid record, but valid records follow"));
}

}  // namespace

RocksEngine::RocksEngine() : env_(private_files()) {}

Result<std::unique_ptr<Database>> RocksEngine::open(const std::string& directory,
                                                    const DatabaseOptions& wanted) {
  const bool is_new = !env_.FileExists(directory).ok();
  GODWIT_CHECK(make_directory(env_, directory));
  if (is_new) {
    // Make the directory owner-only, like its files. Leave the parents alone.
    std::error_code ignored;
    std::filesystem::permissions(directory, std::filesystem::perms::owner_all, ignored);
  }
  const Bytes row_cache = wanted.memory / kRowCacheDivisor;
  rocksdb::Options options = rocks_options({wanted.memory - row_cache});
  options.env = &env_;
  GODWIT_CHECK(prepare_to_open(options, directory));
  GODWIT_TRY(std::unique_ptr<rocksdb::DB> db, open_db(options, directory, Access::write));
  return std::make_unique<RocksDatabase>(std::move(options), directory, std::move(db), row_cache);
}

}  // namespace godwit::kv
