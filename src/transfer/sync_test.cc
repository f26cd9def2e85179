#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <random>

#include "store/etag.h"
#include "store/layers/forwarding.h"
#include "store/memory/memory_store.h"
#include "support/cut_uploads.h"
#include "support/run_task.h"
#include "support/store_calls.h"
#include "support/strict_parts.h"
#include "transfer/copies.h"
#include "transfer/gc.h"
#include "transfer/incoming.h"
#include "transfer/list_diff.h"
#include "transfer/sync.h"
#include "transfer/verify.h"
#include "world/disk.h"
#include "world/real/real_world.h"

namespace godwit::transfer {
namespace {

using namespace std::chrono_literals;

class Notes final : public Observer {
 public:
  void on_start(const Progress&) override {}
  void on_event(const Event& event) override {
    lines.push_back(std::string(to_string(event.kind)) + " " + std::string(event.key));
    if (event.error != nullptr) errors.push_back(event.error->to_string());
  }
  [[nodiscard]] bool has(const std::string& line) const {
    return std::ranges::find(lines, line) != lines.end();
  }
  std::vector<std::string> lines;
  std::vector<std::string> errors;
};

/// Fixture that runs coroutines to completion on its own event loop.
class SyncTest : public testing::Test {
 protected:
  SyncTest()
      : source(make_memory_store(world, "source")), target(make_memory_store(world, "target")) {
    std::filesystem::create_directories(state);
    options.transfer.state_directory = state;
  }
  ~SyncTest() override { std::filesystem::remove_all(state); }

  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world, std::move(task));
  }

  void put(Store& store, const std::string& key, std::string bytes, Metadata metadata = {}) {
    ASSERT_TRUE(
        run(test::put_object(context, store, key, std::move(bytes), {std::move(metadata)})));
  }
  /// Uploads an object in three parts; the last part is short.
  void put_in_parts(Store& store, const std::string& key) {
    const PutOptions none;
    const UploadId upload = run(store.multipart()->create(context, key, none)).value();
    std::vector<PartInfo> parts;
    for (std::uint32_t number = 1; number <= 3; ++number) {
      std::string bytes(number < 3 ? 5 * kMiB : 77, static_cast<char>('a' + number));
      const PartPosition position{number, (number - 1) * (5 * kMiB)};
      parts.push_back(run(test::put_part(context, store, upload, position, bytes)).value());
    }
    ASSERT_TRUE(run(store.multipart()->complete(context, upload, parts, none)));
  }
  std::string get(Store& store, const std::string& key) {
    const Result<std::string> bytes = run(test::read_object(context, store, key));
    return bytes ? *bytes : "(" + std::string(to_string(bytes.error().code())) + ")";
  }
  SyncSummary sync_now() { return run(sync(context, *source, *target, options, notes)).value(); }
  VerifySummary verify_now(VerifyLevel level) {
    VerifyOptions verify_options;
    verify_options.level = level;
    return run(verify(context, *source, *target, verify_options, notes)).value();
  }

  RealWorld world;
  Context context{world};
  std::unique_ptr<Store> source;
  std::unique_ptr<Store> target;
  std::string state = testing::TempDir() + "godwit-sync-" + std::to_string(::getpid());
  SyncOptions options;
  Notes notes;
};

/// Omits one object from listings, as if the object was put after the listing.
class ListsTooLittle final : public ForwardingStore {
 public:
  using ForwardingStore::ForwardingStore;
  std::unique_ptr<Listing> list(const ListOptions& options) override {
    return std::make_unique<ShortListing>(inner().list(options));
  }

 private:
  class ShortListing final : public Listing {
   public:
    explicit ShortListing(std::unique_ptr<Listing> inner) : inner_(std::move(inner)) {}
    Task<std::vector<ListEntry>> next(const Context& context) override {
      GODWIT_CO_TRY(std::vector<ListEntry> page, co_await inner_->next(context));
      std::erase_if(page, [](const ListEntry& entry) { return entry.key == "late"; });
      co_return page;
    }

   private:
    std::unique_ptr<Listing> inner_;
  };
};

TEST_F(SyncTest, an_extra_that_now_exists_at_the_source_is_kept) {
  for (const char* key : {"a", "late"}) {
    put(*source, key, "1");
    put(*target, key, "1");
  }
  put(*target, "extra", "1");
  source = std::make_unique<ListsTooLittle>(std::move(source));
  options.extra = Extra::remove;
  const SyncSummary summary = sync_now();
  EXPECT_EQ(summary.progress.deleted, 1);
  EXPECT_EQ(summary.progress.delete_failed, 0);
  EXPECT_TRUE(notes.has("note late"));
  put(*target, "extra", "1");
  RepairOptions mend;
  mend.extra = Extra::remove;
  EXPECT_EQ(run(repair(context, *source, *target, mend, notes))->progress.deleted, 1);
  EXPECT_EQ(get(*target, "extra"), "(not_found)");
  EXPECT_EQ(get(*target, "late"), "1");
}

/// Fails each put with not_found, like a target whose bucket was deleted.
class GoneTarget final : public ForwardingStore {
 public:
  using ForwardingStore::ForwardingStore;
  Task<PutResult> put(const Context&, const std::string&, Upload, const PutOptions&) override {
    co_return fail(Code::not_found, "no such bucket");
  }
};

TEST_F(SyncTest, a_missing_target_is_not_treated_as_a_deleted_source) {
  put(*source, "a", "1");
  target = std::make_unique<GoneTarget>(std::move(target));
  const SyncSummary summary = sync_now();
  EXPECT_EQ(summary.progress.failed, 1);
  EXPECT_EQ(summary.progress.skipped, 0);
}

TEST_F(SyncTest, copies_what_differs_and_leaves_the_rest) {
  put(*source, "a", "1");
  put(*source, "b", "2");
  put(*source, "c", "3");
  put(*target, "b", "2");
  put(*target, "c", "x");
  put(*target, "extra", "e");
  const SyncSummary summary = sync_now();
  EXPECT_EQ(summary.progress.total, 3);
  EXPECT_EQ(summary.progress.replicated, 2);
  EXPECT_EQ(summary.progress.skipped, 1);
  EXPECT_EQ(summary.progress.failed, 0);
  EXPECT_EQ(get(*target, "a"), "1");
  EXPECT_EQ(get(*target, "c"), "3");
  EXPECT_EQ(get(*target, "extra"), "e");
  EXPECT_EQ(sync_now().progress.skipped, 3);
}

TEST_F(SyncTest, deletes_extras_only_when_asked_and_only_within_the_limit) {
  put(*source, "a", "1");
  put(*target, "x", "1");
  put(*target, "y", "1");
  options.extra = Extra::remove;
  options.max_delete = 1;
  SyncSummary summary = sync_now();
  ASSERT_TRUE(summary.delete_refused);
  EXPECT_EQ(summary.delete_refused->code(), Code::limit_exceeded);
  EXPECT_EQ(get(*target, "x"), "1");
  options.max_delete = 2;
  summary = sync_now();
  EXPECT_FALSE(summary.delete_refused);
  EXPECT_EQ(summary.progress.deleted, 2);
  EXPECT_EQ(get(*target, "x"), "(not_found)");
}

TEST_F(SyncTest, an_empty_source_deletes_nothing_unless_allowed) {
  put(*target, "x", "1");
  options.extra = Extra::remove;
  EXPECT_EQ(sync_now().delete_refused->code(), Code::precondition_failed);
  EXPECT_EQ(get(*target, "x"), "1");
  options.empty_source = EmptySource::accept;
  EXPECT_EQ(sync_now().progress.deleted, 1);
}

TEST_F(SyncTest, filtered_keys_are_neither_copied_nor_deleted) {
  put(*source, "a.tmp", "1");
  put(*source, "a", "1");
  put(*target, "b.tmp", "1");
  put(*target, "b", "1");
  options.extra = Extra::remove;
  options.filter.rules = {{FilterAction::exclude, Glob::parse("*.tmp").value()}};
  const SyncSummary summary = sync_now();
  EXPECT_EQ(summary.progress.total, 1);
  EXPECT_EQ(get(*target, "a.tmp"), "(not_found)");
  EXPECT_EQ(get(*target, "b.tmp"), "1");
  EXPECT_EQ(get(*target, "b"), "(not_found)");
}

TEST_F(SyncTest, a_dry_run_changes_nothing_and_reports_everything) {
  put(*source, "a", "1");
  put(*target, "x", "1");
  options.run = Run::dry;
  options.extra = Extra::remove;
  const SyncSummary summary = sync_now();
  EXPECT_EQ(summary.progress.replicated, 1);
  EXPECT_EQ(summary.progress.deleted, 1);
  EXPECT_TRUE(notes.has("would_copy a"));
  EXPECT_TRUE(notes.has("would_delete x"));
  EXPECT_EQ(get(*target, "a"), "(not_found)");
  EXPECT_EQ(get(*target, "x"), "1");
}

TEST_F(SyncTest, a_refused_part_layout_is_replaced_by_a_portable_layout) {
  const test::PartRules rules{.max_number = 1000};
  test::StrictParts strict(std::move(target), rules);
  const std::string body(10'001, 'x');  // in 1,001 parts
  put(*source, "k", body);
  const ListEntry entry{.key = "k", .size = body.size()};
  Copies copies(world, {.multipart_threshold = 1, .part_size = 10});
  EXPECT_TRUE(run(copies.between({*source, strict}).copy(context, entry, "k")));
  EXPECT_EQ(get(strict, "k"), body);
  EXPECT_TRUE(run(strict.list(context, "")).value().empty());
}

TEST_F(SyncTest, a_refused_server_side_copy_is_streamed) {
  const test::PartRules rules{.refuses_copies = true};
  test::StrictParts strict(std::move(source), rules);
  put(strict, "small", "text");
  put_in_parts(strict, "large");
  Copies copies(world, {});
  for (const std::string key : {"small", "large"}) {
    const ObjectInfo info = run(strict.head(context, key)).value();
    const ListEntry entry{.key = key, .size = info.size, .etag = info.etag};
    ASSERT_TRUE(run(copies.between({strict, strict}).copy(context, entry, "copy"))) << key;
    EXPECT_EQ(run(strict.head(context, "copy")).value().etag, info.etag);
  }
}

TEST_F(SyncTest, metadata_is_copied_with_the_object) {
  Metadata metadata;
  metadata.content_type = "text/plain";
  metadata.user["colour"] = "gr\xc3\xbcn";
  metadata.tags["k"] = "v";
  put(*source, "a", "1", metadata);
  sync_now();
  const std::string key = "a";
  EXPECT_EQ(run(target->head(context, key))->metadata, metadata);
}

TEST_F(SyncTest, identical_source_and_target_are_rejected) {
  const auto same = run(sync(context, *source, *source, options, notes));
  EXPECT_EQ(same.error().code(), Code::invalid_argument);
}

TEST_F(SyncTest, a_concurrent_run_of_the_same_pair_is_rejected) {
  const std::string dir = state + "/locks";
  const auto held = run(sync(context, *source, *target, options, notes));
  ASSERT_TRUE(held);
  std::filesystem::path file;
  for (const auto& entry : std::filesystem::directory_iterator(dir)) file = entry.path();
  const auto lock = world.disk().lock(file.string());
  ASSERT_TRUE(lock);
  const auto second = run(sync(context, *source, *target, options, notes));
  EXPECT_EQ(second.error().code(), Code::precondition_failed);
}

/// Counts how often each key is reported.
class Counter final : public DiffSink {
 public:
  explicit Counter(std::map<std::string, int>& counts) : counts_(counts) {}
  void pair(ListEntry* s, ListEntry* t) override { ++counts_[s != nullptr ? s->key : t->key]; }
  Task<void> wait_for_capacity() override { co_return Result<void>(); }

 private:
  std::map<std::string, int>& counts_;
};

TEST_F(SyncTest, below_a_prefix_all_keys_are_seen_once_and_no_others) {
  for (const std::string prefix : {"a/", "k/", "k\xc3\xbf", "z"}) {
    for (int i = 0; i < 5000; ++i) put(*source, prefix + std::to_string(i * 7919 % 10'007), "1");
  }
  put(*target, "k/only", "1");
  put(*target, "l", "1");
  std::map<std::string, int> seen;
  Counter sink(seen);
  const DiffOptions diff{.listers = 8, .page_size = 100, .prefix = "k/"};
  ASSERT_TRUE(run(list_diff(context, *source, *target, diff, sink)));
  EXPECT_EQ(seen.size(), 5001U);
  for (const auto& [key, count] : seen) {
    ASSERT_EQ(count, 1) << key;
    ASSERT_TRUE(key.starts_with("k/")) << key;
  }
}

TEST_F(SyncTest, parallel_range_listings_report_each_key_once) {
  std::mt19937 random(1);
  for (int i = 0; i < 30'000; ++i) {
    const std::string key = "k/" + std::to_string(random() % 100'000'000);
    if (i % 3 != 0) put(*source, key, "1");
    if (i % 3 != 1) put(*target, key, "1");
  }
  std::map<std::string, int> seen;
  Counter sink(seen);
  const DiffOptions diff{.listers = 8, .page_size = 100};
  ASSERT_TRUE(run(list_diff(context, *source, *target, diff, sink)));
  EXPECT_GT(seen.size(), 29'000U);
  for (const auto& [key, count] : seen) ASSERT_EQ(count, 1) << key;
}

TEST_F(SyncTest, verify_classifies_differences_and_repair_fixes_only_those) {
  put(*source, "same", "1");
  put(*target, "same", "1");
  put(*source, "missing", "1");
  put(*source, "stale", "new");
  put(*target, "stale", "old");
  put(*source, "truncated", "12345");
  put(*target, "truncated", "123");
  Metadata type;
  type.user["k"] = "v";
  put(*source, "meta", "1", type);
  put(*target, "meta", "1");
  put(*target, "extra", "1");
  const VerifySummary listing = verify_now(VerifyLevel::listing);
  EXPECT_EQ(listing.total, 6);
  EXPECT_EQ(listing.same, 2);
  EXPECT_EQ(listing.missing, 1);
  EXPECT_EQ(listing.different, 2);
  EXPECT_EQ(listing.extra, 1);
  EXPECT_EQ(verify_now(VerifyLevel::checksum).metadata_only, 1);
  RepairOptions mend;
  mend.verify.level = VerifyLevel::content;
  const auto repaired = run(repair(context, *source, *target, mend, notes)).value();
  EXPECT_EQ(repaired.progress.replicated, 4);
  const VerifySummary after = verify_now(VerifyLevel::content);
  EXPECT_EQ(after.same, 5);
  EXPECT_EQ(after.extra, 1);
  EXPECT_FALSE(after.clean());
}

/// Reports no MD5s, like a directory, so content must be read to be compared.
class Tokenless final : public ForwardingStore {
 public:
  explicit Tokenless(std::unique_ptr<Store> inner)
      : ForwardingStore(std::move(inner)), capabilities_(ForwardingStore::capabilities()) {
    capabilities_.etag_is_md5 = capabilities_.put_returns_md5 = false;
    capabilities_.server_side_copy = false;
  }
  [[nodiscard]] const Capabilities& capabilities() const override { return capabilities_; }

 private:
  Capabilities capabilities_;
};

TEST_F(SyncTest, checksums_are_computed_for_the_side_that_reports_none) {
  put(*source, "same", "12345");
  put(*target, "same", "12345");
  put(*source, "rotten", "12345");
  put(*target, "rotten", "12x45");
  target = std::make_unique<Tokenless>(std::move(target));
  for (int turned = 0; turned < 2; ++turned) {
    const VerifySummary found = verify_now(VerifyLevel::checksum);
    EXPECT_EQ(found.same, 1);
    EXPECT_EQ(found.different, 1);
    EXPECT_EQ(found.bytes_read, 10) << "only the side without MD5s is read";
    std::swap(source, target);
  }
  source = std::make_unique<Tokenless>(std::move(source));
  const VerifySummary neither = verify_now(VerifyLevel::checksum);
  EXPECT_EQ(neither.same, 1);
  EXPECT_EQ(neither.different, 1);
  EXPECT_EQ(neither.bytes_read, 20);
}

TEST_F(SyncTest, a_sync_by_checksum_finds_changes_with_equal_size_and_time) {
  put(*source, "rotten", "12345");
  put(*source, "same", "12345");
  put(*target, "rotten", "12x45");
  put(*target, "same", "12345");
  source = std::make_unique<Tokenless>(std::move(source));
  target = std::make_unique<Tokenless>(std::move(target));
  options.compare = Compare::checksum;
  const SyncSummary summary = sync_now();
  EXPECT_EQ(summary.progress.replicated, 1);
  EXPECT_EQ(summary.progress.skipped, 1);
  EXPECT_EQ(get(*target, "rotten"), "12345");
}

/// Reports one object as possibly corrupt, as a `file:` store does after a power loss.
class Doubting final : public ForwardingStore {
 public:
  using ForwardingStore::ForwardingStore;
  std::unique_ptr<Listing> list(const ListOptions& options) override {
    return std::make_unique<DoubtingListing>(inner().list(options));
  }
  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    GODWIT_CO_TRY(ObjectInfo info, co_await inner().head(context, key));
    doubt(info.key, info.etag);
    co_return info;
  }

 private:
  static void doubt(const std::string& key, std::string& etag) {
    if (key == "doubtful") etag = std::string(kDoubtful) + "x";
  }
  class DoubtingListing final : public Listing {
   public:
    explicit DoubtingListing(std::unique_ptr<Listing> inner) : inner_(std::move(inner)) {}
    Task<std::vector<ListEntry>> next(const Context& context) override {
      GODWIT_CO_TRY(std::vector<ListEntry> page, co_await inner_->next(context));
      for (ListEntry& entry : page) doubt(entry.key, entry.etag);
      co_return page;
    }

   private:
    std::unique_ptr<Listing> inner_;
  };
};

TEST_F(SyncTest, in_doubt_objects_are_reported_by_a_listing_and_read_by_deeper_checks) {
  for (const char* key : {"doubtful", "sound"}) {
    put(*source, key, "12345");
    put(*target, key, "12345");
  }
  target = std::make_unique<Doubting>(std::move(target));
  const VerifySummary listing = verify_now(VerifyLevel::listing);
  EXPECT_EQ(listing.same, 1);
  EXPECT_EQ(listing.doubtful, 1);
  EXPECT_FALSE(listing.clean());
  EXPECT_TRUE(notes.has("doubtful doubtful"));
  const VerifySummary read = verify_now(VerifyLevel::checksum);
  EXPECT_EQ(read.same, 2);
  EXPECT_EQ(read.bytes_read, 5) << "an in-doubt ETag is not trusted";
  const RepairOptions mend;
  EXPECT_EQ(run(repair(context, *source, *target, mend, notes))->progress.replicated, 1);
  options.compare = Compare::checksum;
  EXPECT_EQ(sync_now().progress.replicated, 1);
}

/// Fails a given number of calls with a transient error.
class Flaky final : public ForwardingStore {
 public:
  using ForwardingStore::ForwardingStore;
  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    if (heads > 0) co_return failing(heads);
    co_return co_await inner().head(context, key);
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    if (puts > 0) co_return failing(puts);
    co_return co_await inner().put(context, key, upload, options);
  }
  int heads = 0;
  int puts = 0;

 private:
  static std::unexpected<Error> failing(int& left) {
    --left;
    return fail(Error(Code::unavailable, "not now").with(Retry::later));
  }
};

TEST_F(SyncTest, a_pair_is_counted_once_however_often_its_copy_is_tried) {
  Metadata type;
  type.user["k"] = "v";
  put(*source, "a", "1", type);
  put(*target, "a", "1");
  auto flaky = std::make_unique<Flaky>(std::move(target));
  flaky->puts = 2;
  target = std::move(flaky);
  RepairOptions mend;
  mend.verify.level = VerifyLevel::content;
  const RepairSummary summary = run(repair(context, *source, *target, mend, notes)).value();
  EXPECT_EQ(summary.found.total, 1);
  EXPECT_EQ(summary.found.metadata_only, 1);
  EXPECT_EQ(summary.progress.retries, 2);
  EXPECT_EQ(summary.progress.replicated, 1);
}

TEST_F(SyncTest, a_pair_that_could_not_be_compared_is_unreadable_also_at_the_first_try) {
  put(*source, "a", "1");
  put(*target, "a", "1");
  auto flaky = std::make_unique<Flaky>(std::move(target));
  flaky->heads = 1;
  target = std::move(flaky);
  VerifyOptions once;
  once.level = VerifyLevel::checksum;
  once.transfer.attempts = 1;
  const VerifySummary found = run(verify(context, *source, *target, once, notes)).value();
  EXPECT_EQ(found.unreadable, 1);
  EXPECT_FALSE(found.clean());
}

TEST_F(SyncTest, repair_removes_extras_as_carefully_as_sync) {
  put(*target, "extra", "1");
  RepairOptions mend;
  mend.extra = Extra::remove;
  mend.verify.transfer.attempts = 1;
  RepairSummary summary = run(repair(context, *source, *target, mend, notes)).value();
  ASSERT_TRUE(summary.delete_refused) << "the source is empty";
  put(*source, "a", "1");
  auto flaky = std::make_unique<Flaky>(std::move(target));
  flaky->puts = 1;
  target = std::move(flaky);
  summary = run(repair(context, *source, *target, mend, notes)).value();
  EXPECT_EQ(summary.progress.failed, 1);
  ASSERT_TRUE(summary.delete_refused) << "a copy failed";
  EXPECT_EQ(get(*target, "extra"), "1");
  summary = run(repair(context, *source, *target, mend, notes)).value();
  EXPECT_FALSE(summary.delete_refused);
  EXPECT_EQ(summary.progress.deleted, 1);
}

/// Fails with a retry delay that is longer than any caller waits.
class Busy final : public ForwardingStore {
 public:
  using ForwardingStore::ForwardingStore;
  Task<PutResult> put(const Context&, const std::string&, Upload, const PutOptions&) override {
    co_return fail(Error(Code::throttled, "come again")
                       .with(Retry::later)
                       .with_retry_after(std::chrono::hours(2)));
  }
};

TEST_F(SyncTest, a_copy_that_runs_out_of_time_prevents_deletes) {
  put(*source, "a", "1");
  put(*target, "extra", "1");
  target = std::make_unique<Busy>(std::move(target));
  const Context hour = context.with_timeout(1h);
  options.extra = Extra::remove;
  const SyncSummary summary = run(sync(hour, *source, *target, options, notes)).value();
  ASSERT_TRUE(summary.interrupted);
  EXPECT_EQ(summary.interrupted->code(), Code::timed_out);
  RepairOptions mend;
  mend.extra = Extra::remove;
  const RepairSummary repaired = run(repair(hour, *source, *target, mend, notes)).value();
  EXPECT_TRUE(repaired.found.interrupted);
  EXPECT_EQ(summary.progress.deleted + repaired.progress.deleted, 0);
  EXPECT_EQ(get(*target, "extra"), "1");
}

TEST_F(SyncTest, a_multipart_object_keeps_its_layout_and_its_etag) {
  const std::string key = "big";
  put_in_parts(*source, key);
  // Two memory stores would use a server-side copy, but this test needs a streaming copy.
  EXPECT_EQ(sync_now().progress.failed, 0);
  EXPECT_EQ(run(target->head(context, key))->etag, run(source->head(context, key))->etag);
  EXPECT_EQ(get(*target, key), get(*source, key));
  EXPECT_TRUE(run(target->multipart()->list(context, ""))->empty());
}

/// Reports the part size of `put_in_parts`, and flips a bit in each response to a GET.
class Damaging final : public ForwardingStore {
 public:
  using ForwardingStore::ForwardingStore;
  Task<ObjectInfo> head(const Context& context, const std::string& what) override {
    GODWIT_CO_TRY(ObjectInfo info, co_await ForwardingStore::head(context, what));
    info.part_size = 5 * kMiB;
    co_return info;
  }
  Task<GetResult> get(const Context& context, const std::string& what,
                      const GetOptions& options) override {
    GODWIT_CO_TRY(GetResult got, co_await ForwardingStore::get(context, what, options));
    GODWIT_CO_TRY(std::string bytes, co_await read_all(*got.body, kGiB));
    if (is_damaging) bytes.front() ^= 1;
    got.body = std::make_unique<MemoryBody>(std::move(bytes));
    co_return got;
  }
  bool is_damaging = true;
};

TEST_F(SyncTest, parts_that_differ_from_the_known_source_layout_are_rejected) {
  const std::string key = "big";
  put_in_parts(*source, key);
  source = std::make_unique<Damaging>(std::move(source));
  EXPECT_EQ(sync_now().progress.failed, 1);
  EXPECT_EQ(get(*target, key), "(not_found)");
}

TEST_F(SyncTest, a_multipart_object_that_is_streamed_in_one_piece_is_checked_against_its_etag) {
  class WithoutUploads final : public ForwardingStore {
   public:
    using ForwardingStore::ForwardingStore;
    Multipart* multipart() override { return nullptr; }
  };
  const std::string key = "big";
  put_in_parts(*source, key);
  auto owned = std::make_unique<Damaging>(std::move(source));
  Damaging& damaging = *owned;
  source = std::move(owned);
  target = std::make_unique<WithoutUploads>(std::move(target));
  options.transfer.attempts = 1;
  EXPECT_EQ(sync_now().progress.failed, 1);
  EXPECT_TRUE(get(*target, key) == "(not_found)");
  damaging.is_damaging = false;
  EXPECT_EQ(sync_now().progress.replicated, 1);
}

TEST_F(SyncTest, a_source_that_is_replaced_after_every_get_is_copied_whole) {
  class Rewritten final : public ForwardingStore {
   public:
    using ForwardingStore::ForwardingStore;
    Task<GetResult> get(const Context& context, const std::string& what,
                        const GetOptions& options) override {
      GODWIT_CO_TRY(GetResult got, co_await ForwardingStore::get(context, what, options));
      std::string bytes(6 * kMiB, ++letter_);
      GODWIT_CO_CHECK(co_await test::put_object(context, inner(), what, std::move(bytes), {}));
      co_return got;
    }

   private:
    char letter_ = 'A';
  };
  const std::string key = "big";
  put_in_parts(*source, key);
  source = std::make_unique<Rewritten>(std::move(source));
  EXPECT_EQ(sync_now().progress.replicated, 1);
  EXPECT_TRUE(get(*target, key) == std::string(6 * kMiB, 'B'));
  EXPECT_TRUE(run(target->multipart()->list(context, ""))->empty());
}

TEST_F(SyncTest, a_copy_restarts_an_aborted_upload_in_the_same_run) {
  const std::string key = "big";
  put_in_parts(*source, key);
  auto owned = std::make_unique<test::CutUploads>(std::move(target));
  test::CutUploads& uploads = *owned;
  target = std::move(owned);
  uploads.ended_at = 2;
  EXPECT_EQ(sync_now().progress.failed, 1);
  uploads.freed_at = 3;
  const SyncSummary summary = sync_now();
  EXPECT_EQ(summary.progress.failed, 0);
  EXPECT_EQ(summary.progress.replicated, 1);
  EXPECT_TRUE(notes.has("resumed big"));
  EXPECT_TRUE(notes.has("retried big"));
  EXPECT_EQ(uploads.created, 2);
  EXPECT_EQ(uploads.sent, 2 + 1 + 3) << "parts of the aborted upload are sent again";
  EXPECT_EQ(get(*target, key), get(*source, key));
  EXPECT_TRUE(run(target->multipart()->list(context, ""))->empty());
}

TEST_F(SyncTest, a_copy_restarts_an_upload_whose_path_another_key_has_taken) {
  const std::string key = "a/b";
  put_in_parts(*source, key);
  class FirstUploadCollides final : public ForwardingStore {
   public:
    using ForwardingStore::ForwardingStore;
    Task<PutResult> complete(const Context& context, const UploadId& upload,
                             std::span<const PartInfo> parts, const PutOptions& options) override {
      if (first_.empty()) first_ = upload.id;
      if (upload.id == first_)
        co_return fail(Error(Code::unavailable, "the path is taken").with(Reason::path_conflict));
      co_return co_await ForwardingStore::complete(context, upload, parts, options);
    }

   private:
    std::string first_;
  };
  target = std::make_unique<FirstUploadCollides>(std::move(target));
  EXPECT_EQ(sync_now().progress.replicated, 1);
  EXPECT_TRUE(get(*target, key) == get(*source, key));
  EXPECT_TRUE(run(target->multipart()->list(context, ""))->empty());
}

TEST_F(SyncTest, a_source_deleted_during_the_upload_starts_no_new_upload) {
  const std::string key = "big";
  put_in_parts(*source, key);
  class Vanishing final : public ForwardingStore {
   public:
    using ForwardingStore::ForwardingStore;
    Task<GetResult> get(const Context& context, const std::string& what,
                        const GetOptions&) override {
      const std::vector<std::string> keys = {what};
      GODWIT_CO_CHECK(co_await inner().remove(context, keys));
      co_return fail(Code::not_found, "no such object");
    }
  };
  source = std::make_unique<Vanishing>(std::move(source));
  auto owned = std::make_unique<test::CutUploads>(std::move(target));
  const test::CutUploads& uploads = *owned;
  target = std::move(owned);
  const SyncSummary summary = sync_now();
  EXPECT_EQ(summary.progress.failed, 0);
  EXPECT_EQ(summary.progress.skipped, 1);
  EXPECT_EQ(uploads.created, 1);
  EXPECT_TRUE(run(target->multipart()->list(context, ""))->empty());
}

TEST_F(SyncTest, a_stream_of_unknown_length_respects_the_part_limit) {
  class FewParts final : public ForwardingStore {
   public:
    explicit FewParts(std::unique_ptr<Store> inner)
        : ForwardingStore(std::move(inner)), few_(ForwardingStore::capabilities()) {
      few_.max_parts = 2;
    }
    const Capabilities& capabilities() const override { return few_; }
    Task<PartInfo> put_part(const Context& context, const UploadId& upload, PartPosition place,
                            Upload part) override {
      if (place.number > few_.max_parts) co_return fail(Code::invalid_argument, "too many parts");
      co_return co_await ForwardingStore::put_part(context, upload, place, part);
    }

   private:
    Capabilities few_;
  };
  FewParts store(std::move(target));
  const std::string key = "stream";
  MemoryBody bytes(std::string(40 * kMiB, 'x'));
  PrefetchedBody body = run(prefetch_body({.body = &bytes, .size = {}})).value();
  const auto stored = run(put_body(context, store, key, body, {}));
  ASSERT_TRUE(stored) << stored.error().to_string();
  EXPECT_EQ(run(store.head(context, key))->size, 40 * kMiB);
}

TEST_F(SyncTest, a_stream_that_is_put_in_parts_respects_its_precondition) {
  const std::string key = "stream";
  put(*target, key, "old");
  MemoryBody bytes(std::string(kMaxBufferedBody, 'x'));
  PrefetchedBody body = run(prefetch_body({.body = &bytes, .size = {}})).value();
  const auto stored = run(put_body(context, *target, key, body, {.condition = Condition::absent}));
  ASSERT_FALSE(stored);
  EXPECT_EQ(stored.error().code(), Code::precondition_failed);
  EXPECT_EQ(get(*target, key), "old");
  EXPECT_TRUE(run(target->multipart()->list(context, ""))->empty());
}

TEST_F(SyncTest, gc_frees_only_uploads_that_are_old_enough) {
  const std::string key = "big";
  const PutOptions none;
  ASSERT_TRUE(run(target->multipart()->create(context, key, none)));
  EXPECT_EQ(run(gc(context, *target, "", 1h, Run::real, notes))->removed, 0);
  EXPECT_EQ(run(gc(context, *target, "", 0s, Run::dry, notes))->removed, 1);
  EXPECT_EQ(run(gc(context, *target, "", 0s, Run::real, notes))->removed, 1);
  EXPECT_TRUE(run(target->multipart()->list(context, ""))->empty());
}

}  // namespace
}  // namespace godwit::transfer
