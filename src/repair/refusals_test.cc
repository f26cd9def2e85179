// Tests keys that one store of a group cannot hold.
#include <gtest/gtest.h>

#include "kv/sim_engine.h"
#include "repair/review.h"
#include "repair/verify.h"
#include "replica/archive.h"
#include "store/file/file_store.h"
#include "store/memory/memory_store.h"
#include "support/run_task.h"
#include "world/sim/sim_world.h"

namespace godwit::repair {
namespace {

using namespace std::chrono_literals;
using group::Group;
using group::GroupOptions;
using group::ReplicaStore;
using Keys = std::vector<std::string>;

class RefusalsTest : public testing::Test {
 protected:
  RefusalsTest() {
    registry_.add(memory_scheme());
    registry_.add(file::file_scheme());
  }
  ~RefusalsTest() override { EXPECT_TRUE(test::run_task(world_, group_->close())); }

  template <class T>
  auto run(T task) {
    return test::run_task(world_, std::move(task));
  }
  /// Opens a group from pairs of region name and store URL scheme.
  void open(const std::vector<std::pair<std::string, std::string>>& regions) {
    std::vector<ReplicaStore> stores;
    for (const auto& [region, scheme] : regions) {
      StoreSpec spec{.scheme = scheme, .name = region};
      if (scheme == "file") {
        spec.prefix = "/" + region;
        spec.options["missing"] = "empty";
      }
      stores.push_back({region, region, registry_.open(world_, spec).value()});
    }
    GroupOptions options{.group = "g",
                         .region = regions[0].first,
                         .data_dir = "/data",
                         .keep_versions = keep_versions_};
    group_ = run(Group::open(context_, engine_, std::move(options), std::move(stores))).value();
  }
  void put(const std::string& region, const std::string& key) {
    MemoryBody bytes(key);
    const transfer::Incoming incoming{.body = &bytes, .size = key.size()};
    const WriteOptions there{.region = region};
    const auto written = run(group_->put(context_, key, incoming, there));
    EXPECT_TRUE(written) << written.error().to_string();
  }
  void remove(const std::string& key) { EXPECT_TRUE(run(group_->remove(context_, key, {}))); }
  void wait(Duration duration) { (void)run(context_.sleep(duration)); }
  Keys keys(const std::string& region) {
    const auto listing = group_->list({}, {.from = region});
    Keys keys;
    const auto page = run(listing->next(context_));
    for (const ListEntry& each : *page) keys.push_back(each.key);
    return keys;
  }
  Keys to_review(ReviewKind kind, const std::string& region) {
    Keys keys;
    const auto page = run(review(context_, *group_, {.kind = kind, .store = region}));
    for (const ReviewItem& each : page->items) keys.push_back(each.key);
    return keys;
  }
  Keys dead_letters(const std::string& region) {
    return to_review(ReviewKind::dead_letter, region);
  }

  Duration keep_versions_{};
  StoreRegistry registry_;
  SimWorld world_{1};
  Context context_{world_};
  kv::SimEngine engine_{[this] { return world_.random(); }};
  std::unique_ptr<Group> group_;
};

TEST_F(RefusalsTest, a_folder_wins_over_a_file_of_the_same_name_and_the_file_is_archived) {
  open({{"a", "file"}, {"b", "file"}});
  EXPECT_TRUE(run(group_->pause("b")));
  put("a", "report");
  put("b", "report/2024.csv");
  put("b", "report/2025.csv");
  EXPECT_TRUE(run(group_->resume("b")));
  wait(5s);
  put("a", "later");
  wait(5s);
  for (const TargetStatus& store : group_->status().targets) {
    EXPECT_EQ(keys(store.name), (Keys{"later", "report/2024.csv", "report/2025.csv"}));
    EXPECT_EQ(dead_letters(store.name), Keys{"report"});
    EXPECT_EQ(store.dead_letters, 1U);
    EXPECT_EQ(store.lag, 0s);
    EXPECT_EQ(to_review(ReviewKind::conflict, store.name), Keys{}) << "the key is listed only once";
    Store& files = (*group_->replicas().find(store.name))->replica->store();
    EXPECT_EQ(run(replica::list_archive(context_, files, "", 10))->at(0).key, "report");
  }
}

TEST_F(RefusalsTest, an_older_version_with_an_invalid_file_name_blocks_nothing) {
  keep_versions_ = 1h;
  open({{"bucket", "memory"}, {"files", "file"}});
  for (const std::string& key : {std::string("docs/"), std::string(300, 'x') + "/y"}) {
    put("bucket", key);
    wait(5s);
    remove(key);
  }
  wait(5s);
  const TargetStatus files = group_->status().targets.back();
  EXPECT_EQ(files.lag, 0s);
  EXPECT_EQ(files.tasks, 0U);
}

TEST_F(RefusalsTest, a_key_that_two_directories_reject_blocks_neither) {
  keep_versions_ = 1h;
  open({{"a", "memory"}, {"b", "file"}, {"c", "file"}});
  put("a", "folder/");
  put("a", "folder/");
  wait(5s);
  for (const TargetStatus& store : group_->status().targets) {
    EXPECT_EQ(store.tasks, 0U) << store.name;
    EXPECT_EQ(store.lag, 0s) << store.name;
  }
}

TEST_F(RefusalsTest, without_a_primary_a_repair_removes_nothing) {
  open({{"a", "memory"}, {"b", "memory"}});
  const FindingSink nobody;
  const RepairOptions options{.extra = Extra::remove};
  EXPECT_EQ(run(repair(context_, *group_, "b", options, nobody)).error().code(), Code::unsupported);
}

TEST_F(RefusalsTest, a_key_with_an_invalid_file_name_is_a_dead_letter_until_deleted) {
  open({{"bucket", "memory"}, {"files", "file"}});
  const Keys all = {"a", "a/b", "docs/", std::string(300, 'x')};
  for (const std::string& key : all) put("bucket", key);
  wait(5s);
  EXPECT_EQ(keys("bucket"), all);
  EXPECT_EQ(keys("files"), Keys{"a/b"});
  EXPECT_EQ(dead_letters("files"), (Keys{"a", "docs/", all.back()}));
  for (const std::string& key : all) put("bucket", key);
  wait(5s);
  EXPECT_EQ(dead_letters("files").size(), 3U) << "rewriting the keys adds no dead letters";
  const TargetStatus files = group_->status().targets.back();
  EXPECT_EQ(files.lag, 0s);
  EXPECT_EQ(files.tasks, 0U);
  const ReadOptions there{.from = "files"};
  const auto read = run(group_->get(context_, "a", there));
  ASSERT_FALSE(read);
  EXPECT_EQ(read.error().code(), Code::unsupported) << "the object exists, but not in this store";

  remove("docs/");
  remove(all.back());
  remove("a/b");
  wait(5s);
  EXPECT_EQ(dead_letters("files"), Keys{"a"});
  EXPECT_TRUE(run(resolve(context_, *group_, "dead_letter/files/a", ReviewAction::retry)));
  wait(1s);
  EXPECT_EQ(keys("files"), Keys{"a"});
  EXPECT_TRUE(group_->status().targets.back().caught_up);
}

}  // namespace
}  // namespace godwit::repair
