#include "kv/rocks_options.h"

#include <rocksdb/cache.h>
#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/listener.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>
#include <rocksdb/write_buffer_manager.h>
#include <sys/resource.h>

#include <algorithm>
#include <memory>
#include <utility>

#if ROCKSDB_MAJOR >= 8  // <rocksdb/cache.h> now only declares Cache
#include <rocksdb/advanced_cache.h>
#endif

namespace godwit::kv {
namespace {

constexpr Bytes kMinMemory = 8 * kMiB;
constexpr Bytes kLargestWriteBuffer = 64 * kMiB;
constexpr int kBackgroundJobs = 2;
constexpr int kCacheShardBits = 3;  // every shard uses memory, even when empty
constexpr rlim_t kMinOpenFiles = 20;
constexpr rlim_t kMaxOpenFiles = 2048;
constexpr double kBloomBits = 10;
/// Fraction of a write buffer used for its Bloom filter, because most lookups are for absent rows.
/// Each database allocates the filter up front. With 150-byte rows this is 12 bits per row.
constexpr double kBufferFilter = 0.01;
constexpr Bytes kManifest = 16 * kMiB;
/// Writeback starts after this many bytes, so that no fsync has to flush a whole file.
constexpr Bytes kWriteBack = kMiB;
/// Values of at least this size go to blob files, so that compaction does not keep rewriting them.
constexpr Bytes kLargeValue = 16 * kKiB;
constexpr Bytes kValueFile = 64 * kMiB;

/// Disables RocksDB's background recovery from a full disk. The next write recovers instead.
class NoAutomaticResume final : public rocksdb::EventListener {
 public:
  void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason /*reason*/, rocksdb::Status /*error*/,
                            bool* automatic) override {
    *automatic = false;
  }
};

/// Empties the block cache when a compaction has replaced most of the database. RocksDB keeps the
/// blocks of deleted files, so even a tiny database would slowly fill its whole cache.
class DropStaleBlocks final : public rocksdb::EventListener {
 public:
  explicit DropStaleBlocks(std::shared_ptr<rocksdb::Cache> cache) : cache_(std::move(cache)) {}

  void OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo& job) override {
    std::uint64_t live = 0;
    const bool is_known = db->GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &live);
    if (is_known && 2 * job.stats.total_output_bytes >= live) cache_->EraseUnRefEntries();
  }

 private:
  const std::shared_ptr<rocksdb::Cache> cache_;
};

/// Disables the info log. Errors are reported through Status.
class NoMessages final : public rocksdb::Logger {
 public:
  NoMessages() : Logger(rocksdb::InfoLogLevel::FATAL_LEVEL) {}
  using Logger::Logv;
  void Logv(const char* /*format*/, va_list /*arguments*/) override {}
};

rocksdb::CompressionType fast_compression() {
  const auto supported = rocksdb::GetSupportedCompressions();
  const bool lz4 = std::ranges::find(supported, rocksdb::kLZ4Compression) != supported.end();
  return lz4 ? rocksdb::kLZ4Compression : rocksdb::kNoCompression;
}

void set_memory(rocksdb::Options& options, Bytes memory) {
  const auto cache = rocksdb::NewLRUCache(memory, kCacheShardBits);
  options.listeners.push_back(std::make_shared<DropStaleBlocks>(cache));
  // Write buffers count against the block cache's capacity, so `memory` limits both together.
  options.write_buffer_manager =
      std::make_shared<rocksdb::WriteBufferManager>(memory / 2, cache, false);
  options.write_buffer_size = std::min(memory / 4, kLargestWriteBuffer);
  options.max_write_buffer_number = 2;
  // Keep table files small: compaction's memory is not capped and seems to grow with file size.
  options.target_file_size_base = options.write_buffer_size;
  options.memtable_prefix_bloom_size_ratio = kBufferFilter;
  options.memtable_whole_key_filtering = true;
  options.max_total_wal_size = memory;  // bounds the log replay on reopen
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = cache;
  table.cache_index_and_filter_blocks = true;
  table.pin_l0_filter_and_index_blocks_in_cache = true;
  table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  table.partition_filters = true;
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(kBloomBits));
  table.format_version = 5;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
}

/// Returns the limit on open files: a quarter of the process limit, clamped. A lookup in a table
/// that is not open costs about 100 us.
int open_file_limit() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return static_cast<int>(kMinOpenFiles);
  return static_cast<int>(std::clamp(limit.rlim_cur / 4, kMinOpenFiles, kMaxOpenFiles));
}

void set_files(rocksdb::Options& options) {
  options.compression = options.blob_compression_type = fast_compression();
  options.level_compaction_dynamic_level_bytes = true;
  options.enable_blob_files = true;
  options.min_blob_size = kLargeValue;
  options.blob_file_size = kValueFile;
  options.enable_blob_garbage_collection = true;
  options.max_open_files = open_file_limit();
  options.max_manifest_file_size = kManifest;
  options.allow_fallocate = false;  // otherwise an empty database occupies 22 MB
  options.bytes_per_sync = options.wal_bytes_per_sync = kWriteBack;
}

}  // namespace

rocksdb::Options rocks_options(const DatabaseOptions& wanted) {
  rocksdb::Options options;
  options.create_if_missing = true;
  options.paranoid_checks = true;
  // `check_logs` has verified that no intact record follows the first damage.
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kPointInTimeRecovery;
  options.listeners.push_back(std::make_shared<NoAutomaticResume>());
  options.max_bgerror_resume_count = 0;
  options.info_log = std::make_shared<NoMessages>();
  options.max_background_jobs = kBackgroundJobs;
  options.stats_dump_period_sec = options.stats_persist_period_sec = 0;
  options.skip_stats_update_on_db_open = true;
  set_memory(options, std::max(wanted.memory, kMinMemory));
  set_files(options);
  return options;
}

}  // namespace godwit::kv
