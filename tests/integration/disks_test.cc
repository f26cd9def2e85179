// Tests syncs on disks that behave differently from Linux file systems.
#include <gtest/gtest.h>

#include "store/file/file_store.h"
#include "store/memory/memory_store.h"
#include "support/run_task.h"
#include "support/sim/sim_world.h"
#include "transfer/sync.h"

namespace godwit::transfer {
namespace {

class Silent final : public Observer {
 public:
  void on_start(const Progress&) override {}
  void on_event(const Event&) override {}
};

class Disks : public testing::Test {
 protected:
  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world, std::move(task));
  }
  void put(Store& store, const std::string& key) {
    ViewBody body(as_bytes(key));
    const Upload upload{&body, key.size()};
    const PutOptions none;
    ASSERT_TRUE(run(store.put(context, key, upload, none)));
  }
  void remove(Store& store, const std::vector<std::string>& keys) {
    for (const std::string& key : keys) {
      ASSERT_TRUE(run(store.remove(context, std::span(&key, 1))));
    }
  }
  std::vector<std::string> keys_of(Store& store) {
    const std::unique_ptr<Listing> listing = store.list({});
    const std::vector<ListEntry> page = run(listing->next(context)).value();
    std::vector<std::string> keys;
    for (const ListEntry& entry : page) keys.push_back(entry.key);
    return keys;
  }
  std::unique_ptr<Store> disk(const std::string& path) {
    const StoreSpec spec = parse_store_url("file://" + path + "?missing=empty", "/").value();
    return file::file_scheme().open(world, spec).value();
  }
  SyncSummary mirror(Store& source, Store& target) {
    SyncOptions options;
    options.extra = Extra::remove;
    return run(sync(context, source, target, options, silent)).value();
  }

  using Keys = std::vector<std::string>;
  SimWorld world{1};
  Context context{world};
  Silent silent;
};

TEST_F(Disks, a_folder_renamed_by_case_keeps_its_files_on_a_case_insensitive_target) {
  world.disk().fold_case();
  const auto source = make_memory_store(world, "m");
  const auto target = disk("/mirror");
  put(*source, "Photos/1");
  put(*source, "Photos/2");
  mirror(*source, *target);
  remove(*source, {"Photos/1", "Photos/2"});
  put(*source, "photos/1");
  put(*source, "photos/2");
  const auto next_run = disk("/mirror");
  EXPECT_EQ(mirror(*source, *next_run).progress.replicated, 2);
  EXPECT_EQ(keys_of(*next_run), (Keys{"photos/1", "photos/2"}));
}

TEST_F(Disks, the_old_name_is_deleted_even_if_the_source_is_case_insensitive) {
  world.disk().fold_case();
  const auto source = disk("/stick");
  const auto target = make_memory_store(world, "m");
  put(*target, "Photos/1");
  put(*source, "photos/1");
  EXPECT_EQ(mirror(*source, *target).progress.deleted, 1);
  EXPECT_EQ(keys_of(*target), (Keys{"photos/1"}));
}

}  // namespace
}  // namespace godwit::transfer
