// Tests syncs of keys that a directory cannot hold, to a store with the same restrictions.
#include "transfer/path_gate.h"

#include <gtest/gtest.h>

#include "store/layers/forwarding.h"
#include "store/memory/memory_store.h"
#include "support/run_task.h"
#include "transfer/sync.h"
#include "transfer/verify.h"
#include "world/real/real_world.h"

namespace godwit::transfer {
namespace {

Result<void> check_path(std::string_view key) {
  if (!key.ends_with('/')) return {};
  return fail(Code::invalid_argument, "no name");
}

/// Rejects the keys that a directory would reject.
class Paths final : public ForwardingStore {
 public:
  explicit Paths(std::unique_ptr<Store> store)
      : ForwardingStore(std::move(store)), capabilities_(inner().capabilities()) {
    capabilities_.list_from_anywhere = false;
    capabilities_.check_path = &check_path;
  }
  const Capabilities& capabilities() const override { return capabilities_; }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    GODWIT_CO_CHECK(check_path(key));
    const std::unique_ptr<Listing> listing = list(ListOptions());
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(context));
    for (const ListEntry& entry : page) {
      const bool apart = !entry.key.starts_with(key + "/") && !key.starts_with(entry.key + "/");
      if (!apart) co_return fail(Code::invalid_argument, "a file and a directory");
    }
    co_return co_await inner().put(context, key, upload, options);
  }

 private:
  Capabilities capabilities_;
};

class PathGateTest : public testing::Test, public Observer {
 protected:
  void on_start(const Progress&) override {}
  void on_event(const Event& event) override {
    if (event.kind == EventKind::note) left_out.emplace_back(event.key);
  }
  void put(Store& store, std::initializer_list<const char*> keys) {
    for (const std::string key : keys) {
      MemoryBody body("x");
      const PutOptions none;
      ASSERT_TRUE(test::run_task(world, store.put(context, key, {&body, 1}, none))) << key;
    }
  }
  std::string keys() {
    const std::unique_ptr<Listing> listing = target->list(ListOptions());
    std::string all;
    const auto page = test::run_task(world, listing->next(context));
    for (const ListEntry& entry : page.value()) all += entry.key + " ";
    return all;
  }
  /// Runs a sync that deletes extra objects, and expects no failure.
  void sync_now() {
    left_out.clear();
    SyncOptions options;
    options.extra = Extra::remove;
    const auto ended = test::run_task(world, sync(context, *source, *target, options, *this));
    const Progress& done = ended->progress;
    EXPECT_EQ(done.failed, 0);
    EXPECT_EQ(done.total, done.replicated + done.skipped);
    EXPECT_FALSE(ended->delete_refused);
  }

  using Keys = std::vector<std::string>;
  RealWorld world;
  Context context{world};
  std::unique_ptr<Store> source = make_memory_store(world, "source");
  std::unique_ptr<Store> target = std::make_unique<Paths>(make_memory_store(world, "target"));
  Keys left_out;
};

TEST_F(PathGateTest, an_invalid_file_name_is_reported_once_and_blocks_nothing) {
  put(*source, {"docs/", "docs/a", "b"});
  put(*target, {"extra"});
  sync_now();
  EXPECT_EQ(keys(), "b docs/a ");
  EXPECT_EQ(left_out, Keys{"docs/"});
}

TEST_F(PathGateTest, an_object_yields_to_keys_below_its_name) {
  put(*source, {"a", "a-b", "a-b/c", "a.c", "a/b", "a/b/c", "a0", "\xc3\xa4", "z"});
  sync_now();
  EXPECT_EQ(keys(), "a-b/c a.c a/b/c a0 z \xc3\xa4 ");
  EXPECT_EQ(left_out, (Keys{"a-b", "a", "a/b"}));
  sync_now();
  EXPECT_EQ(keys(), "a-b/c a.c a/b/c a0 z \xc3\xa4 ") << "a second run changes nothing";
}

TEST_F(PathGateTest, an_existing_target_object_is_kept) {
  put(*source, {"a", "a-b", "a/b", "a/c/d", "b"});
  put(*target, {"a", "extra"});
  sync_now();
  EXPECT_EQ(keys(), "a a-b b ");
  EXPECT_EQ(left_out, (Keys{"a/b", "a/c/d"}));
}

TEST_F(PathGateTest, a_skipped_key_blocks_no_other_key) {
  put(*source, {"docs", "docs/"});
  sync_now();
  EXPECT_EQ(keys(), "docs ");
}

TEST_F(PathGateTest, a_repair_skips_the_same_keys) {
  put(*source, {"a", "a/b", "docs/"});
  put(*target, {"extra"});
  RepairOptions options;
  options.extra = Extra::remove;
  const auto ended = test::run_task(world, repair(context, *source, *target, options, *this));
  EXPECT_EQ(ended->progress.failed, 0);
  EXPECT_FALSE(ended->delete_refused);
  EXPECT_EQ(keys(), "a/b ");
  EXPECT_EQ(left_out, (Keys{"a", "docs/"}));
}

}  // namespace
}  // namespace godwit::transfer
