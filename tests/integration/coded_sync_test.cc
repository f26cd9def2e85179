// Tests syncs to a compressing target that are interrupted and resumed by another process.
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <random>

#include "store/coding/coded_store.h"
#include "store/memory/memory_store.h"
#include "support/cut_uploads.h"
#include "support/random_bytes.h"
#include "support/run_task.h"
#include "transfer/sync.h"
#include "world/real/real_world.h"

namespace godwit::transfer {
namespace {

constexpr Bytes kPart = 5 * kMiB;

class Resumptions final : public Observer {
 public:
  void on_start(const Progress&) override {}
  void on_event(const Event& event) override {
    if (event.kind == EventKind::resumed) ++count;
  }
  std::size_t count = 0;
};

Task<void> put_in_parts(Context context, Store& store, std::string key, const std::string& whole) {
  const PutOptions none;
  GODWIT_CO_TRY(const UploadId upload, co_await store.multipart()->create(context, key, none));
  std::vector<PartInfo> parts;
  for (PartPosition place{1, 0}; place.offset < whole.size();
       place.offset += kPart, ++place.number) {
    ViewBody body(as_bytes(whole).subspan(place.offset, kPart));
    const Upload part{&body, kPart};
    GODWIT_CO_TRY(PartInfo put, co_await store.multipart()->put_part(context, upload, place, part));
    parts.push_back(std::move(put));
  }
  GODWIT_CO_CHECK(co_await store.multipart()->complete(context, upload, parts, none));
  co_return Result<void>();
}

Task<std::string> read_object(Context context, Store& store, std::string key) {
  const GetOptions all;
  GODWIT_CO_TRY(GetResult got, co_await store.get(context, key, all));
  co_return co_await read_all(*got.body, kGiB);
}

/// Returns four parts of incompressible data.
std::string noise(unsigned seed) { return test::random_bytes(4 * kPart, seed); }

class CodedSync : public testing::Test {
 protected:
  CodedSync() {
    std::filesystem::create_directories(state_);
    options_.transfer.state_directory = state_;
    options_.transfer.multipart_threshold = kMiB;
  }
  ~CodedSync() override { std::filesystem::remove_all(state_); }

  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world_, std::move(task));
  }
  std::unique_ptr<Store> open(const char* name) {
    return buckets_.open(world_, StoreSpec{.scheme = "memory", .name = name}).value();
  }
  void write_source(const std::string& whole) {
    ASSERT_TRUE(run(put_in_parts(context_, *source_, key_, whole)));
  }
  /// Syncs as a new process that stops after sending `ended_at` parts. 0 runs to completion.
  SyncSummary sync_by_new_process(std::size_t ended_at = 0) {
    auto below = std::make_unique<test::CutUploads>(open("target"));
    below->ended_at = ended_at;
    uploads_ = below.get();
    coding::CodingSpec spec;
    spec.compression = coding::Compression::zstd;
    target_ = coding::with_coding(world_, std::move(below), spec).value();
    return run(sync(context_, *source_, *target_, options_, resumptions_)).value();
  }

  RealWorld world_;
  Context context_{world_};
  SchemeInfo buckets_ = memory_scheme();
  std::unique_ptr<Store> source_ = open("source");
  std::unique_ptr<Store> target_;
  test::CutUploads* uploads_ = nullptr;
  const std::string state_ = testing::TempDir() + "godwit-coded-" + std::to_string(::getpid());
  const std::string key_ = "big";
  SyncOptions options_;
  Resumptions resumptions_;
};

TEST_F(CodedSync, an_interrupted_copy_resumes_in_another_process) {
  const std::string whole = noise(1);
  write_source(whole);
  EXPECT_EQ(sync_by_new_process(2).progress.failed, 1);
  const SyncSummary summary = sync_by_new_process();
  EXPECT_EQ(summary.progress.replicated, 1);
  EXPECT_EQ(resumptions_.count, 1);
  EXPECT_EQ(summary.progress.bytes, 3 * kPart) << "one and a half parts were already uploaded";
  EXPECT_EQ(uploads_->created, 0);
  EXPECT_EQ(uploads_->sent, 2);
  EXPECT_TRUE(run(read_object(context_, *target_, key_)).value() == whole);
}

TEST_F(CodedSync, does_not_reuse_parts_of_another_version) {
  write_source(noise(1));
  EXPECT_EQ(sync_by_new_process(2).progress.failed, 1);
  const std::string whole = noise(2);
  write_source(whole);
  const SyncSummary summary = sync_by_new_process();
  EXPECT_EQ(summary.progress.bytes, 4 * kPart);
  EXPECT_EQ(resumptions_.count, 0);
  EXPECT_EQ(uploads_->created, 1);
  EXPECT_TRUE(run(read_object(context_, *target_, key_)).value() == whole);
}

}  // namespace
}  // namespace godwit::transfer
