#include "kv/rocks_engine.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/perf_context.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <random>
#include <set>
#include <thread>

#include "kv/rocks_options.h"
#include "support/eventually.h"
#include "support/random_bytes.h"

namespace godwit::kv {
namespace {

namespace fs = std::filesystem;

constexpr Bytes kMinMemory = 8 * kMiB;

std::string read_all_of(const fs::path& path) {
  std::ifstream file(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(file), {}};
}

void write_all_of(const fs::path& path, const std::string& bytes) {
  std::ofstream(path, std::ios::binary | std::ios::trunc) << bytes;
}

Batch one(const std::string& key, const std::string& value) {
  Batch batch;
  batch.put(key, value);
  return batch;
}

/// A temporary database directory, with helpers that inspect and damage the files.
class RocksFiles : public testing::Test {
 protected:
  RocksFiles() { fs::remove_all(root_); }
  ~RocksFiles() override { fs::remove_all(root_); }

  Result<std::unique_ptr<Database>> open() { return engine_.open(directory_, options_); }

  /// Writes `count` rows, one batch per row.
  void fill(int count, std::size_t size) {
    auto database = open().value();
    for (int i = 0; i < count; ++i) {
      ASSERT_TRUE(database->write(one(key(i), value(i, size)), Durability::later));
    }
  }
  static std::string key(int i) { return std::to_string(1000 + i); }
  static std::string value(int i, std::size_t size) {
    std::string bytes = std::to_string(i) + ":";
    if (bytes.size() < size)
      bytes += test::random_bytes(size - bytes.size(), static_cast<unsigned>(i));
    return bytes;
  }

  /// Returns the number of table files that this process has open.
  static std::size_t open_tables() {
    std::size_t tables = 0;
    for (const auto& file : fs::directory_iterator("/proc/self/fd")) {
      std::error_code gone;
      tables += fs::read_symlink(file.path(), gone).extension() == ".sst" ? 1 : 0;
    }
    return tables;
  }

  /// Returns the only file with this extension. Fails the test if there are several.
  [[nodiscard]] fs::path only(const std::string& extension) const {
    std::vector<fs::path> found;
    for (const auto& entry : fs::directory_iterator(directory_)) {
      if (entry.path().extension() == extension) found.push_back(entry.path());
    }
    EXPECT_EQ(found.size(), 1U) << extension;
    return found.at(0);
  }
  void flip(const fs::path& path, std::size_t at) {
    std::string bytes = read_all_of(path);
    bytes.at(at) = static_cast<char>(bytes[at] ^ 0x10);
    write_all_of(path, bytes);
  }
  /// Opens the database and returns the row count. Expects the rows to be a prefix of the writes.
  std::size_t rows_of_prefix(std::size_t size) {
    auto database = open().value();
    const std::vector<Row> rows = database->scan({.max_bytes = kGiB}).value();
    for (std::size_t i = 0; i < rows.size(); ++i) {
      EXPECT_EQ(rows[i], (Row{key(static_cast<int>(i)), value(static_cast<int>(i), size)}));
    }
    return rows.size();
  }

  std::string root_ = testing::TempDir() + "rocks-" + std::to_string(::getpid()) + "-" +
                      testing::UnitTest::GetInstance()->current_test_info()->name();
  std::string directory_ = root_ + "/db";
  DatabaseOptions options_{.memory = 8 * kMiB};
  RocksEngine engine_;
};

TEST_F(RocksFiles, the_cache_drops_the_blocks_of_compacted_files) {
  constexpr int kRows = 256;
  for (int pass = 0; pass < 2; ++pass) fill(kRows, 4 * kKiB);
  rocksdb::DB* opened = nullptr;
  ASSERT_TRUE(rocksdb::DB::Open(rocks_options(options_), directory_, &opened).ok());
  const std::unique_ptr<rocksdb::DB> db(opened);
  const auto cached_bytes = [&db] {
    std::uint64_t bytes = 0;
    EXPECT_TRUE(db->GetIntProperty(rocksdb::DB::Properties::kBlockCacheUsage, &bytes));
    return bytes;
  };
  std::string found;
  for (int i = 0; i < kRows; ++i) ASSERT_TRUE(db->Get({}, key(i), &found).ok());
  EXPECT_GT(cached_bytes(), kMiB);
  ASSERT_TRUE(db->CompactRange({}, nullptr, nullptr).ok());
  EXPECT_LT(cached_bytes(), kMiB);
}

TEST_F(RocksFiles, a_truncated_log_keeps_the_complete_batches) {
  fill(3, 50'000);  // each batch spans several log blocks
  const std::string log = read_all_of(only(".log"));
  const std::string name = only(".log");
  const std::string kept = root_ + "/kept";
  fs::copy(directory_, kept, fs::copy_options::recursive);
  for (std::size_t cut = log.size(); cut > 0; cut -= std::min<std::size_t>(cut, 9'973)) {
    for (const bool zeros : {false, true}) {
      fs::remove_all(directory_);
      fs::copy(kept, directory_, fs::copy_options::recursive);
      std::string torn = log.substr(0, cut);
      if (zeros) torn.resize(log.size(), '\0');
      write_all_of(name, torn);
      EXPECT_EQ(rows_of_prefix(50'000), cut * 3 / log.size()) << cut;
    }
  }
}

TEST_F(RocksFiles, damage_in_the_middle_of_the_log_is_corrupted_and_changes_nothing) {
  fill(100, 200);
  const fs::path log = only(".log");
  const std::string whole = read_all_of(log);
  // The offsets hit a log record's checksum, length field, type field and payload.
  for (const std::size_t at : {0U, 5U, 6U, 100U, 10'000U}) {
    flip(log, at);
    for (int time = 0; time < 2; ++time) {
      const auto opened = open();
      ASSERT_FALSE(opened) << at;
      EXPECT_EQ(opened.error().code(), Code::corrupted);
      EXPECT_NE(opened.error().message().find(log.filename()), std::string::npos);
      EXPECT_FALSE(opened.error().hint().empty());
    }
    write_all_of(log, whole);
  }
  EXPECT_EQ(rows_of_prefix(200), 100U);
}

TEST_F(RocksFiles, an_incomplete_last_record_counts_as_torn) {
  fill(10, 200);
  const fs::path log = only(".log");
  flip(log, fs::file_size(log) - 10);
  EXPECT_EQ(rows_of_prefix(200), 9U);
}

TEST_F(RocksFiles, only_the_owner_can_read_the_files) {
  const mode_t before = ::umask(0);
  fill(100, 50'000);  // exceeds a write buffer, so tables and blob files are written
  {
    const auto again = open();
  }
  ::umask(before);
  EXPECT_EQ(fs::status(directory_).permissions(), fs::perms::owner_all);
  int files = 0;
  for (const auto& entry : fs::directory_iterator(directory_)) {
    ++files;
    EXPECT_EQ(entry.status().permissions() & fs::perms(0077), fs::perms::none) << entry.path();
  }
  EXPECT_GT(files, 4);
}

TEST_F(RocksFiles, a_damaged_table_fails_the_reads_that_touch_it) {
  fill(100, 2'000);
  {
    auto flushed = open();
  }  // opening the database flushes the write-ahead log to an SST file
  flip(only(".sst"), 50'000);
  auto database = open().value();
  const auto rows = database->scan({});
  ASSERT_FALSE(rows);
  EXPECT_EQ(rows.error().code(), Code::corrupted);
  EXPECT_NE(rows.error().message().find(".sst"), std::string::npos) << rows.error().message();
  EXPECT_EQ(database->get(key(99)).value(), value(99, 2'000));
}

TEST_F(RocksFiles, reopening_opens_all_tables_eagerly) {
  options_.memory = kMinMemory;
  fill(4000, 15 * kKiB);
  auto database = open().value();
  std::size_t tables = 0;
  for (const auto& file : fs::directory_iterator(directory_)) {
    tables += file.path().extension() == ".sst" ? 1 : 0;
  }
  EXPECT_GT(tables, 16U) << "RocksDB opens up to 16 tables by default";
  EXPECT_EQ(open_tables(), tables);
}

TEST_F(RocksFiles, damage_of_a_large_value_fails_its_read) {
  fill(3, 100'000);
  {
    auto flushed = open();
  }
  flip(only(".blob"), 150'000);
  auto database = open().value();
  EXPECT_EQ(database->get(key(0)).value(), value(0, 100'000));
  const auto damaged = database->get(key(1));
  ASSERT_FALSE(damaged);
  EXPECT_EQ(damaged.error().code(), Code::corrupted);
}

TEST_F(RocksFiles, a_table_of_a_newer_rocksdb_is_unsupported) {
  fill(100, 2'000);
  {
    auto flushed = open();
  }
  const fs::path table = only(".sst");
  std::string bytes = read_all_of(table);
  bytes[bytes.size() - 12] = 99;  // the format version, which precedes the magic number
  write_all_of(table, bytes);
  const auto opened = open();
  ASSERT_FALSE(opened);
  EXPECT_EQ(opened.error().code(), Code::unsupported) << opened.error().to_string();
}

TEST_F(RocksFiles, a_missing_table_is_corrupted) {
  fill(100, 2'000);
  {
    auto flushed = open();
  }
  fs::remove(only(".sst"));
  const auto opened = open();
  ASSERT_FALSE(opened);
  EXPECT_EQ(opened.error().code(), Code::corrupted) << opened.error().to_string();
}

TEST_F(RocksFiles, a_lock_held_by_another_process_is_precondition_failed) {
  fill(1, 10);
  std::array<int, 2> ready{};
  ASSERT_EQ(::pipe(ready.data()), 0);
  const pid_t other = ::fork();
  if (other == 0) {
    const int file = ::open((directory_ + "/LOCK").c_str(), O_RDWR);
    flock lock{};
    lock.l_type = F_WRLCK;
    const bool locked = ::fcntl(file, F_SETLK, &lock) == 0 && ::write(ready[1], "x", 1) == 1;
    if (locked) ::pause();
    ::_exit(1);
  }
  char sign = 0;
  ASSERT_EQ(::read(ready[0], &sign, 1), 1);
  write_all_of(directory_ + "/BALLAST", "");
  const auto opened = open();
  EXPECT_TRUE(fs::exists(directory_ + "/BALLAST")) << "the ballast belongs to the other process";
  ::kill(other, SIGKILL);
  ::waitpid(other, nullptr, 0);
  ASSERT_FALSE(opened);
  EXPECT_EQ(opened.error().code(), Code::precondition_failed) << opened.error().to_string();
  EXPECT_TRUE(open());
}

TEST_F(RocksFiles, a_read_only_directory_is_permission_denied) {
  fill(1, 10);
  // Root can write anywhere, so switch to another user temporarily.
  const bool root = ::geteuid() == 0;
  fs::permissions(directory_, fs::perms::owner_read | fs::perms::owner_exec);
  for (const auto& entry : fs::directory_iterator(directory_)) {
    fs::permissions(entry.path(), fs::perms::owner_read);
  }
  ASSERT_EQ(::seteuid(root ? 65534 : ::geteuid()), 0);
  const auto opened = open();
  ASSERT_EQ(::seteuid(root ? 0 : ::geteuid()), 0);
  fs::permissions(directory_, fs::perms::owner_all);
  ASSERT_FALSE(opened);
  EXPECT_EQ(opened.error().code(), Code::permission_denied) << opened.error().to_string();
}

/// Injects a full or broken disk on request. A failing write stores half of the data.
struct InjectedFaults {
  std::atomic<bool> full = false;
  std::atomic<bool> broken = false;
  std::atomic<bool> at_sync = false;  ///< the write succeeds and the fsync fails

  [[nodiscard]] rocksdb::IOStatus status() const {
    if (broken) return rocksdb::IOStatus::IOError("Input/output error");
    return full ? rocksdb::IOStatus::NoSpace("No space left on device") : rocksdb::IOStatus::OK();
  }
};

class FaultyFile final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  FaultyFile(std::unique_ptr<rocksdb::FSWritableFile> file, const InjectedFaults& trouble)
      : FSWritableFileOwnerWrapper(std::move(file)), trouble_(trouble) {}

  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = trouble_.status();
    if (status.ok() || trouble_.at_sync) {
      return FSWritableFileOwnerWrapper::Append(data, options, debug);
    }
    const rocksdb::Slice half(data.data(), data.size() / 2);
    FSWritableFileOwnerWrapper::Append(half, options, debug).PermitUncheckedError();
    return status;
  }
  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           const rocksdb::DataVerificationInfo& /*info*/,
                           rocksdb::IODebugContext* debug) override {
    return Append(data, options, debug);
  }
  rocksdb::IOStatus Sync(const rocksdb::IOOptions& options,
                         rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = trouble_.status();
    return status.ok() ? FSWritableFileOwnerWrapper::Sync(options, debug) : status;
  }

 private:
  const InjectedFaults& trouble_;
};

class FaultyDisk final : public rocksdb::FileSystemWrapper {
 public:
  explicit FaultyDisk(const InjectedFaults& trouble)
      : FileSystemWrapper(rocksdb::FileSystem::Default()), trouble_(trouble) {}
  [[nodiscard]] const char* Name() const override { return "TroubledDisk"; }

  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = FileSystemWrapper::NewWritableFile(path, options, file, debug);
    if (status.ok()) *file = std::make_unique<FaultyFile>(std::move(*file), trouble_);
    return status;
  }

 private:
  const InjectedFaults& trouble_;
};

class RocksTrouble : public RocksFiles {
 protected:
  InjectedFaults trouble_;
  std::unique_ptr<rocksdb::Env> env_ =
      rocksdb::NewCompositeEnv(std::make_shared<FaultyDisk>(trouble_));
  RocksEngine troubled_{*env_};
};

TEST_F(RocksTrouble, a_full_disk_refuses_writes_until_there_is_space) {
  for (const bool at_sync : {false, true}) {
    for (const int before : {0, 5}) {
      fs::remove_all(directory_);
      trouble_.at_sync = at_sync;
      auto database = troubled_.open(directory_, options_).value();
      for (int i = 0; i < before; ++i) {
        ASSERT_TRUE(database->write(one(key(i), value(i, 100)), Durability::now));
      }
      trouble_.full = true;
      for (int time = 0; time < 3; ++time) {
        const auto refused =
            database->write(one("refused", std::string(5'000, 'x')), Durability::now);
        ASSERT_FALSE(refused);
        EXPECT_EQ(refused.error().code(), Code::no_space) << refused.error().to_string();
        EXPECT_EQ(database->get("refused").value(), std::nullopt);
      }
      EXPECT_EQ(database->scan({}).value().size(), static_cast<std::size_t>(before));
      trouble_.full = false;
      for (int i = before; i < 10; ++i) {
        const auto written = database->write(one(key(i), value(i, 100)), Durability::now);
        ASSERT_TRUE(written) << written.error().to_string();
      }
      database.reset();
      EXPECT_EQ(rows_of_prefix(100), 10U) << "rejected writes must be absent";
    }
  }
}

TEST_F(RocksTrouble, a_recovery_that_loses_a_durable_write_is_corrupted) {
  auto database = troubled_.open(directory_, options_).value();
  ASSERT_TRUE(database->write(one("durable", "1"), Durability::now));
  trouble_.broken = true;
  ASSERT_FALSE(database->write(one("failed", "2"), Durability::now));
  trouble_.broken = false;
  fs::remove(only(".log"));

  const auto written = database->write(one("later", "3"), Durability::now);
  ASSERT_FALSE(written);
  EXPECT_EQ(written.error().code(), Code::corrupted);
  EXPECT_FALSE(database->get("durable")) << "the row must not be reported as absent";
}

TEST_F(RocksTrouble, a_broken_disk_rejects_writes_but_serves_reads) {
  auto database = troubled_.open(directory_, options_).value();
  ASSERT_TRUE(database->write(one(key(0), value(0, 100)), Durability::now));
  trouble_.broken = true;
  for (int time = 0; time < 2; ++time) {
    const auto failed = database->write(one(key(1), value(1, 100)), Durability::now);
    ASSERT_FALSE(failed);
    EXPECT_EQ(failed.error().code(), Code::unavailable) << failed.error().to_string();
    EXPECT_EQ(failed.error().outcome(), time == 0 ? Outcome::unknown : Outcome::not_applied);
    EXPECT_EQ(database->get(key(1)).value(), std::nullopt);
    EXPECT_EQ(database->get(key(0)).value(), value(0, 100));
  }
  trouble_.broken = false;
  EXPECT_TRUE(database->write(one(key(1), value(1, 100)), Durability::now));
  database.reset();
  EXPECT_EQ(rows_of_prefix(100), 2U);
}

TEST_F(RocksTrouble, concurrent_writers_resume_after_a_full_disk) {
  auto database = troubled_.open(directory_, options_).value();
  std::atomic<int> refused = 0;
  std::vector<std::jthread> writers;
  for (int writer = 0; writer < 4; ++writer) {
    writers.emplace_back([&, writer] {
      for (int i = 0; i < 50; ++i) {
        const int number = writer * 50 + i;
        while (!database->write(one(key(number), value(number, 300)), Durability::now)) ++refused;
      }
    });
  }
  for (int time = 0; time < 5; ++time) {
    const int before = refused;
    trouble_.full = true;
    EXPECT_TRUE(test::eventually(
        [&] { return refused > before || database->scan({}).value().size() == 200; }));
    trouble_.full = false;
  }
  writers.clear();
  EXPECT_EQ(database->scan({}).value().size(), 200U);
  database.reset();
  EXPECT_EQ(rows_of_prefix(300), 200U);
}

/// Uses a real file system of a few megabytes. Mounting requires root.
TEST_F(RocksFiles, a_real_full_disk_accepts_writes_again_once_there_is_space) {
  fs::create_directories(root_);
  if (::mount("none", root_.c_str(), "tmpfs", 0, "size=24m") != 0) {
    GTEST_SKIP() << "may not mount; RocksTrouble tests the same with injected failures";
  }
  write_all_of(root_ + "/ballast", std::string(8 * kMiB, 'b'));
  auto database = open().value();
  int stored = 0;
  Result<void> written;
  while ((written = database->write(one(key(stored), value(stored, 50'000)), Durability::now))) {
    ++stored;
  }
  EXPECT_EQ(written.error().code(), Code::no_space) << written.error().to_string();
  EXPECT_EQ(database->get(key(stored)).value(), std::nullopt);
  fs::remove(root_ + "/ballast");
  for (int i = 0; i < 20; ++i, ++stored) {
    written = database->write(one(key(stored), value(stored, 50'000)), Durability::now);
    ASSERT_TRUE(written) << written.error().to_string();
  }
  database.reset();
  EXPECT_EQ(rows_of_prefix(50'000), static_cast<std::size_t>(stored));
  EXPECT_EQ(::umount(root_.c_str()), 0);
}

TEST_F(RocksFiles, emptying_a_range_from_its_front_takes_linear_time) {
  constexpr int kRows = 1000;
  fill(kRows, 0);
  auto database = open().value();
  rocksdb::get_perf_context()->Reset();
  for (int i = 0; i < kRows; ++i) {
    ASSERT_EQ(database->scan({.first = "0", .end = "9", .max_rows = 1})->at(0).key, key(i));
    Batch removal;
    removal.erase(key(i));
    ASSERT_TRUE(database->write(removal, Durability::later));
  }
  const std::uint64_t skipped = rocksdb::get_perf_context()->internal_delete_skipped_count;
  EXPECT_GT(skipped, 0U) << "RocksCursor needs this counter";
  EXPECT_LT(skipped, 32U * kRows);
}

TEST_F(RocksFiles, a_walk_finds_every_row_between_runs_of_deleted_rows) {
  auto database = open().value();
  std::mt19937 random(1);
  const auto below = [&random](unsigned end) { return static_cast<int>(random() % end); };
  std::set<std::string> model;
  for (int round = 0; round < 500; ++round) {
    Batch batch;
    for (int i = below(1000), end = i + below(80); i < end; ++i) {
      batch.erase(key(i));
      model.erase(key(i));
    }
    for (int i = below(4); i > 0; --i) batch.put(*model.insert(key(below(1000))).first, "");
    ASSERT_TRUE(database->write(batch, Durability::later));

    const std::string first = key(below(500));
    const std::string end = key(500 + below(600));
    auto expected = model.lower_bound(first);
    const RowVisitor visit = [&](std::string_view found, std::string_view /*value*/) {
      EXPECT_EQ(found, expected == model.end() ? "" : *expected);
      WalkStep step{.skip_to = below(8) == 0 ? key(below(1200)) : ""};
      expected = model.lower_bound(std::max(std::string(found) + '\0', step.skip_to));
      return step;
    };
    ASSERT_TRUE(database->walk(first, end, visit));
    ASSERT_TRUE(expected == model.end() || *expected >= end) << round;
  }
}

}  // namespace
}  // namespace godwit::kv
