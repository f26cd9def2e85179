#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <map>

#include "base/bytes.h"
#include "store/rocksdb/database_dir.h"
#include "store/rocksdb/rocks_store.h"
#include "support/run_task.h"
#include "support/sim/sim_engine.h"
#include "support/sim/sim_world.h"
#include "support/store_calls.h"
#include "world/bulkhead.h"
#include "world/real/real_world.h"
#include "world/signal.h"

namespace godwit::rocks {
namespace {

using test::put_object;
using test::read_object;

/// The key and options of each put to run concurrently.
using Puts = std::vector<std::pair<std::string, PutOptions>>;
Task<std::vector<Result<PutResult>>> put_concurrently(Context context, Store& store, Puts puts) {
  std::vector<Result<PutResult>> results(puts.size());
  TaskGroup group(context.world().executor());
  for (std::size_t i = 0; i < puts.size(); ++i) {
    const auto& [key, options] = puts[i];
    group.spawn(store_result(put_object(context, store, key, "of " + key, options), results[i]));
  }
  co_await group.join();
  co_return results;
}

/// Puts `count` objects sequentially.
asio::awaitable<void> put_some(Context context, Store& store, std::string name, int count) {
  const PutOptions options;
  for (int i = 0; i < count; ++i) {
    const std::string key = name + std::to_string(i);
    const std::string bytes = "of " + key;
    const Result<PutResult> stored = co_await put_object(context, store, key, bytes, options);
    EXPECT_TRUE(stored);
  }
}

Task<void> put_side_by_side(Context context, Store& store, int writers, int count) {
  TaskGroup group(context.world().executor());
  for (int i = 0; i < writers; ++i) {
    const std::string name = std::to_string(i) + "/";
    group.spawn(put_some(context, store, name, count));
  }
  co_await group.join();
  co_return Result<void>();
}

/// The store on a simulated engine, so that a test can inspect the rows.
class RocksdbStore : public testing::Test {
 protected:
  static constexpr const char* kDirectory = "/db";

  RocksdbStore() { open(); }
  ~RocksdbStore() override { close(); }

  void open(const std::string& options = "missing=empty") {
    const std::string url = "rocksdb://" + std::string(kDirectory) + "?" + options;
    store_ = scheme_.open(world_, parse_store_url(url, "/").value()).value();
  }
  void close() {
    if (store_) (void)run(store_->close());
    store_.reset();
  }
  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world_, std::move(task));
  }
  Result<PutResult> put(const std::string& key, const std::string& bytes,
                        const PutOptions& options = {}) {
    return run(put_object(context_, *store_, key, bytes, options));
  }
  Result<std::string> get(const std::string& key) {
    return run(read_object(context_, *store_, key));
  }
  Result<void> remove(const std::string& key) {
    const std::vector<std::string> keys = {key};
    GODWIT_CHECK(run(store_->remove(context_, keys)));
    return {};
  }
  /// Returns the keys of all rows with this prefix. REQUIRES: the database is closed.
  std::vector<std::string> rows(const std::string& prefix) {
    auto database = engine_.open(kDirectory, {}).value();
    const kv::Range range{
        .first = prefix, .end = prefix_upper_bound(prefix), .max_rows = 100'000, .max_bytes = kGiB};
    std::vector<std::string> names;
    const std::vector<kv::Row> found = database->scan(range).value();
    for (const kv::Row& row : found) names.push_back(row.key);
    return names;
  }
  std::size_t count_after_close(const std::string& prefix) {
    close();
    const std::size_t count = rows(prefix).size();
    open();
    return count;
  }

  SimWorld world_{1};
  Context context_{world_};
  kv::SimEngine engine_{[this] { return world_.random(); }};
  SchemeInfo scheme_ = rocksdb_scheme(engine_);
  std::unique_ptr<Store> store_;
};

TEST(RocksdbPlace, an_unmounted_mount_point_is_not_the_store) {
  namespace fs = std::filesystem;
  RealWorld world;
  kv::SimEngine engine([] { return std::uint64_t{1}; });
  const fs::path home = fs::temp_directory_path() / ("godwit-place." + std::to_string(::getpid()));
  const fs::path store = home / "store";
  fs::create_directories(store);
  DatabaseDir place(engine, world.disk(), {.directory = store});
  place.bind(place.name_of_store().value());
  fs::rename(store, home / "disk");
  fs::create_directory(store);
  const auto beneath = place.name_of_store();
  ASSERT_FALSE(beneath) << "a store would create a database in the bare mount point";
  EXPECT_EQ(beneath.error().code(), Code::unavailable);
  std::ofstream(store / "CURRENT") << "as in each database";
  EXPECT_TRUE(place.name_of_store()) << "a copy may replace the directory";
  fs::remove_all(home);
}

constexpr std::size_t kThreeChunks = 2 * kChunk + 1000;

TEST_F(RocksdbStore, replaced_and_deleted_objects_leave_no_rows) {
  ASSERT_TRUE(put("k", std::string(kThreeChunks, 'a')));
  ASSERT_TRUE(put("large", std::string(20 * kChunk, 'a')));
  ASSERT_TRUE(put("k", "b"));
  ASSERT_TRUE(remove("large"));
  EXPECT_EQ(count_after_close("c"), 1U);
  EXPECT_EQ(count_after_close("d"), 0U);
  EXPECT_EQ(get("k").value(), "b");
}

TEST_F(RocksdbStore, concurrent_puts_get_their_own_results) {
  ASSERT_TRUE(put("there", "before"));
  const PutOptions absent{.condition = Condition::absent};
  Puts puts;
  for (int i = 0; i < 150; ++i) puts.emplace_back("k" + std::to_string(i), PutOptions{});
  puts.insert(puts.begin() + 20, {"there", absent});
  puts.insert(puts.begin() + 40, {"twice", absent});
  puts.insert(puts.begin() + 41, {"twice", absent});
  const auto results = run(put_concurrently(context_, *store_, puts)).value();
  for (std::size_t i = 0; i < puts.size(); ++i) {
    const auto& [key, options] = puts[i];
    if (i == 20 || i == 41) {
      EXPECT_EQ(results[i].error().code(), Code::precondition_failed) << key;
      continue;
    }
    EXPECT_EQ(get(key).value(), "of " + key);
    EXPECT_EQ(results[i].value().etag, run(store_->head(context_, key))->etag) << key;
  }
  EXPECT_EQ(get("there").value(), "before");
  EXPECT_EQ(count_after_close("c"), puts.size() - 1) << "rejected puts leave no chunks";
}

TEST_F(RocksdbStore, concurrent_puts_fail_together_and_leave_nothing) {
  Puts puts;
  for (int i = 0; i < 10; ++i) puts.emplace_back("k" + std::to_string(i), PutOptions{});
  engine_.faults() = {.no_space = 1};
  const auto results = run(put_concurrently(context_, *store_, puts)).value();
  for (const auto& answer : results) {
    EXPECT_EQ(answer.error().code(), Code::no_space);
  }
  engine_.faults() = {};
  EXPECT_EQ(count_after_close("o"), 0U);
  EXPECT_EQ(count_after_close("c"), 0U);
}

TEST_F(RocksdbStore, concurrent_writers_share_syncs) {
  constexpr int kWriters = 16;
  constexpr int kPuts = 50;  // per writer
  ASSERT_TRUE(put("k", "the database is open"));
  int access = 0;
  engine_.on_call([&access] { ++access; });
  ASSERT_TRUE(run(put_side_by_side(context_, *store_, kWriters, kPuts)));
  engine_.on_call({});
  const int looks = kWriters * kPuts;
  EXPECT_LE(access - looks, kPuts + 1) << "too many database writes";
}

TEST_F(RocksdbStore, a_reader_keeps_its_version_and_the_rows_are_freed_later) {
  const std::string before(kThreeChunks, 'a');
  ASSERT_TRUE(put("k", before));
  const std::string key = "k";
  const GetOptions whole;
  auto got = run(store_->get(context_, key, whole));
  ASSERT_TRUE(put("k", "b"));
  ASSERT_TRUE(remove("k"));
  EXPECT_EQ(run(read_all(*got->body, kGiB)).value(), before);
  got->body.reset();
  ASSERT_TRUE(put("other", "c"));
  ASSERT_TRUE(put("other", "d"));
  EXPECT_EQ(count_after_close("c"), 1U) << "the next write frees the version read last";
}

TEST_F(RocksdbStore, a_put_that_fails_leaves_no_rows) {
  MemoryBody body(std::string(kThreeChunks, 'a'));
  const std::string key = "k";
  const PutOptions none;
  EXPECT_FALSE(run(store_->put(context_, key, {&body, kThreeChunks + 1}, none)));
  PutOptions matches;
  matches.condition = Condition::matches;
  matches.etag = "none";
  EXPECT_FALSE(put("k", std::string(kThreeChunks, 'a'), matches));
  EXPECT_EQ(count_after_close("c"), 0U);
  EXPECT_EQ(count_after_close("d"), 0U);
}

TEST_F(RocksdbStore, opening_removes_crash_leftovers) {
  ASSERT_TRUE(put("k", "kept"));
  int access = 0;
  engine_.on_call([&] {
    if (++access == 8) engine_.crash(Crash::process);
  });
  EXPECT_FALSE(put("k", std::string(20 * kChunk, 'a')));
  engine_.on_call(nullptr);
  close();
  engine_.restart();
  EXPECT_GT(rows("c").size(), 2U);
  EXPECT_EQ(rows("d").size(), 1U);
  open();
  EXPECT_EQ(get("k").value(), "kept");
  EXPECT_EQ(count_after_close("c"), 1U);
  EXPECT_EQ(count_after_close("d"), 0U);
}

TEST_F(RocksdbStore, completion_copies_no_data_and_frees_unlisted_parts) {
  const std::string key = "k";
  const PutOptions none;
  const UploadId upload = run(store_->multipart()->create(context_, key, none)).value();
  (void)run(test::put_part(context_, *store_, upload, {1, 0}, std::string(kThreeChunks, 'x')));
  const PartInfo part =
      run(test::put_part(context_, *store_, upload, {1, 0}, std::string(kThreeChunks, 'y')))
          .value();
  close();
  const auto before = rows("c");
  EXPECT_EQ(before.size(), 3U) << "a replaced part is deleted";
  open();
  const std::vector<PartInfo> parts = {part};
  ASSERT_TRUE(run(store_->multipart()->complete(context_, upload, parts, none)));
  EXPECT_EQ(get("k").value(), std::string(kThreeChunks, 'y'));
  close();
  EXPECT_EQ(rows("c"), before);
  EXPECT_TRUE(rows("u").empty());
  EXPECT_TRUE(rows("p").empty());
  open();
}

TEST_F(RocksdbStore, a_missing_store_is_created_only_on_request) {
  close();
  open("missing=error");
  const std::string key = "k";
  const auto missing = run(store_->head(context_, key));
  EXPECT_EQ(missing.error().code(), Code::not_found);
  EXPECT_FALSE(missing.error().hint().empty());
}

TEST_F(RocksdbStore, a_foreign_database_is_rejected) {
  close();
  kv::Batch batch;
  batch.put("a", "row");
  ASSERT_TRUE(engine_.open(kDirectory, {}).value()->write(batch, kv::Durability::now));
  open();
  EXPECT_EQ(get("k").error().code(), Code::unsupported);
}

TEST_F(RocksdbStore, two_stores_of_a_process_share_a_directory) {
  const auto spec = parse_store_url("rocksdb:///db//logs/?missing=empty", "/").value();
  const auto logs = scheme_.open(world_, spec).value();
  ASSERT_TRUE(put("logs/a", "1"));
  EXPECT_EQ(run(read_object(context_, *logs, "a")).value(), "1");
  EXPECT_TRUE(logs->identity().location.starts_with(store_->identity().location));
  EXPECT_EQ(logs->identity().url, "rocksdb:///db//logs/");
  (void)run(logs->close());
}

TEST_F(RocksdbStore, a_chunk_that_is_missing_is_corrupted) {
  ASSERT_TRUE(put("k", std::string(kThreeChunks, 'a')));
  close();
  kv::Batch batch;
  batch.erase(rows("c").at(1));
  ASSERT_TRUE(engine_.open(kDirectory, {}).value()->write(batch, kv::Durability::now));
  open();
  EXPECT_EQ(get("k").error().code(), Code::corrupted);
}

TEST_F(RocksdbStore, truncated_rows_are_corrupted) {
  PutOptions options;
  options.metadata.user["name"] = "value";
  ASSERT_TRUE(put("k", "bytes", options));
  close();
  std::string header = engine_.open(kDirectory, {}).value()->get("ok").value().value();
  for (std::size_t size = 0; size < header.size(); ++size) {
    EXPECT_EQ(decode_header(header.substr(0, size)).error().code(), Code::corrupted) << size;
  }
  EXPECT_FALSE(decode_header(header + "x"));
  EXPECT_EQ(decode_header(header)->metadata, options.metadata);
}

TEST(RocksdbDurability, a_put_is_synced_before_it_returns_or_by_flush) {
  for (const bool batch : {false, true}) {
    SimWorld world(1);
    const Context context(world);
    kv::SimEngine engine([] { return std::uint64_t{0}; });  // a power loss keeps only synced data
    const SchemeInfo scheme = rocksdb_scheme(engine);
    const std::string url =
        std::string("rocksdb:///db?missing=empty&fsync=") + (batch ? "batch" : "always");
    const auto spec = parse_store_url(url, "/").value();
    {
      const auto store = scheme.open(world, spec).value();
      ASSERT_TRUE(test::run_task(world, put_object(context, *store, "k", "bytes", {})));
      ASSERT_TRUE(test::run_task(world, store->flush(context)));
      engine.crash(Crash::power);
    }
    engine.restart();
    const auto store = scheme.open(world, spec).value();
    EXPECT_EQ(test::run_task(world, read_object(context, *store, "k")).value(), "bytes");
  }
}

/// Seeded runs of writers on an engine that fails and crashes. Acknowledged writes must survive,
/// every object must be intact, and no rows may leak.
class Runs : public RocksdbStore {
 protected:
  /// Returns the version number at the start of a test body, and verifies the rest of the body.
  static int version_of(const std::string& bytes) {
    const int version = std::stoi(bytes);
    EXPECT_EQ(bytes, body_of(version));
    return version;
  }
  static std::string body_of(int version) {
    std::string bytes = std::to_string(version) + ":";
    bytes.resize(bytes.size() + static_cast<std::size_t>(version) % 4 * 200'000,
                 static_cast<char>('a' + version % 26));
    return bytes;
  }
  void live() {
    const auto until_crash = world_.random() % 150;
    std::uint64_t access = 0;
    engine_.faults() = {.write_error = 0.02, .no_space = 0.02, .read_error = 0.01};
    engine_.on_call([&] {
      const Crash kind = until_crash % 2 == 0 ? Crash::power : Crash::process;
      if (++access == until_crash) engine_.crash(kind);
    });
    while (access < until_crash) change();
    engine_.on_call(nullptr);
    engine_.faults() = {};
    close();
    engine_.restart();
    open();
  }
  void change() {
    const std::string key = "k" + std::to_string(world_.random() % 4);
    if (world_.random() % 4 == 0) {
      // The delete may have been applied, so stop expecting the last acknowledged put.
      acknowledged_.erase(key);
      (void)remove(key);
      return;
    }
    ++version_;
    if (put(key, body_of(version_))) acknowledged_[key] = version_;
  }
  void check() {
    std::size_t chunks = 0;
    for (int i = 0; i < 4; ++i) {
      const std::string key = "k" + std::to_string(i);
      const auto bytes = get(key);
      if (bytes) chunks += (bytes->size() + kChunk - 1) / kChunk;
      if (bytes) {
        const auto least = acknowledged_.find(key);
        EXPECT_GE(version_of(*bytes), least == acknowledged_.end() ? 0 : least->second);
      } else {
        EXPECT_EQ(bytes.error().code(), Code::not_found) << bytes.error().to_string();
        EXPECT_FALSE(acknowledged_.contains(key)) << key;
      }
    }
    EXPECT_EQ(count_after_close("d"), 0U);
    EXPECT_EQ(count_after_close("c"), chunks);
  }

  int version_ = 0;
  std::map<std::string, int> acknowledged_;
};

TEST_F(Runs, faults_and_crashes_lose_no_acknowledged_write) {
  for (int extent = 0; extent < 300; ++extent) {
    live();
    check();
    if (HasFailure()) FAIL() << "in run " << extent;
  }
}

TEST_F(RocksdbStore, an_abandoned_batch_does_not_make_puts_wait_for_other_abandoned_jobs) {
  using namespace std::chrono_literals;
  const auto race = [this]() -> Task<PutResult> {
    world_.disk().faults("/") = {.longest_delay = 10h};
    EXPECT_FALSE(co_await read_object(context_.with_timeout(1s), *store_, "slow"));
    world_.disk().faults("/") = {.longest_delay = 10min};
    EXPECT_FALSE(co_await put_object(context_.with_timeout(1s), *store_, "abandoned", "1"));
    world_.disk().faults("/") = {};
    co_return co_await put_object(context_.with_timeout(11min), *store_, "next", "1");
  };
  EXPECT_TRUE(run(race()));
}

TEST_F(RocksdbStore, a_put_that_timed_out_neither_fails_its_batch_nor_undoes_a_later_delete) {
  using namespace std::chrono_literals;
  const auto race = [this](Bytes size) -> Task<void> {
    const MonoTime begun = world_.mono_now();
    Result<PutResult> patient;
    TaskGroup others(world_.executor());
    others.spawn(store_result(put_object(context_, *store_, "other", "1"), patient));
    EXPECT_FALSE(
        co_await put_object(context_.with_timeout(1s), *store_, "key", std::string(size, 'x')));
    EXPECT_LE(world_.mono_now() - begun, 1s + 2 * Bulkhead::kGrace);
    world_.disk().faults("/") = {};
    const std::vector<std::string> keys = {"key"};
    while (!co_await store_->remove(context_, keys)) GODWIT_CO_CHECK(co_await context_.sleep(1min));
    co_await others.join();
    EXPECT_TRUE(patient);
    co_return co_await context_.sleep(1h);
  };
  for (const Bytes size : {Bytes{1}, 3 * kChunk}) {
    world_.disk().faults("/") = {.longest_delay = 1h};
    ASSERT_TRUE(run(race(size)));
    EXPECT_FALSE(get("key"));
  }
}

TEST_F(RocksdbStore, a_copy_shares_the_data_until_the_last_object_is_gone) {
  const std::string bytes(kThreeChunks, 'x');
  const auto copy = [this](const std::string& from, const std::string& to) {
    return run(store_->copy(context_, to, {.store = store_.get(), .key = from}, {}));
  };
  ASSERT_TRUE(put("a", bytes));
  ASSERT_TRUE(copy("a", "b") && copy("b", "c") && copy("c", "a") && copy("a", "a"));
  EXPECT_EQ(count_after_close("c"), 3U);
  const std::vector<std::string> twice{"a", "a"};
  ASSERT_TRUE(run(store_->remove(context_, twice)));
  ASSERT_TRUE(put("b", ""));
  EXPECT_TRUE(get("c").value() == bytes);

  ASSERT_TRUE(copy("c", "d"));
  const std::vector<std::string> both{"c", "d"};
  ASSERT_TRUE(run(store_->remove(context_, both)));
  EXPECT_EQ(count_after_close("c"), 0U);
  EXPECT_EQ(count_after_close("s"), 0U);
}

}  // namespace
}  // namespace godwit::rocks
