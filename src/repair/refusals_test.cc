// Tests keys that one store of a group cannot hold.
#include "repair/review.h"
#include "repair/verify.h"
#include "replica/archive.h"
#include "store/file/file_store.h"
#include "support/group_fixture.h"

namespace godwit::repair {
namespace {

using namespace std::chrono_literals;
using Keys = std::vector<std::string>;

/// A region whose name starts with "files" has a directory store, and any other a memory store.
class RefusalsTest : public group::GroupFixture {
 protected:
  RefusalsTest() { registry_.add(file::file_scheme()); }
  std::unique_ptr<Store> store_of(const std::string& region) override {
    if (!region.starts_with("files")) return GroupFixture::store_of(region);
    StoreSpec spec{.scheme = "file", .name = region, .prefix = "/" + region};
    spec.options["missing"] = "empty";
    return registry_.open(world_, spec).value();
  }

  void remove(const std::string& key) { EXPECT_TRUE(run(group_->remove(context_, key, {}))); }
  Keys keys(const std::string& region) {
    const auto listing = group_->list({}, {.from = region});
    Keys keys;
    const auto page = run(listing->next(context_));
    for (const ListEntry& entry : *page) keys.push_back(entry.key);
    return keys;
  }
  Keys to_review(ReviewKind kind, const std::string& region) {
    Keys keys;
    const auto page = run(review(context_, *group_, {.kind = kind, .store = region}));
    for (const ReviewItem& item : page->items) keys.push_back(item.key);
    return keys;
  }
  Keys dead_letters(const std::string& region) {
    return to_review(ReviewKind::dead_letter, region);
  }
};

TEST_F(RefusalsTest, a_folder_wins_over_a_file_of_the_same_name_and_the_file_is_archived) {
  open({"files1", "files2"});
  EXPECT_TRUE(run(group_->pause("files2")));
  put("files1", "report", "1");
  put("files2", "report/2024.csv", "1");
  put("files2", "report/2025.csv", "1");
  EXPECT_TRUE(run(group_->resume("files2")));
  wait(5s);
  put("files1", "later", "1");
  wait(5s);
  for (const TargetStatus& store : group_->status().targets) {
    EXPECT_EQ(keys(store.name), (Keys{"later", "report/2024.csv", "report/2025.csv"}));
    EXPECT_EQ(dead_letters(store.name), Keys{"report"});
    EXPECT_EQ(store.dead_letters, 1U);
    EXPECT_EQ(store.lag, 0s);
    EXPECT_EQ(to_review(ReviewKind::conflict, store.name), Keys{}) << "the key is listed only once";
    Store& files = member(store.name).replica->store();
    EXPECT_EQ(run(replica::list_archive(context_, files, "", 10))->at(0).key, "report");
  }
}

TEST_F(RefusalsTest, an_older_version_with_an_invalid_file_name_blocks_nothing) {
  options_.keep_versions = 1h;
  open({"bucket", "files"});
  for (const std::string& key : {std::string("docs/"), std::string(300, 'x') + "/y"}) {
    put("bucket", key, "1");
    wait(5s);
    remove(key);
  }
  wait(5s);
  const TargetStatus files = status("files");
  EXPECT_EQ(files.lag, 0s);
  EXPECT_EQ(files.tasks, 0U);
}

TEST_F(RefusalsTest, a_key_that_two_directories_reject_blocks_neither) {
  options_.keep_versions = 1h;
  open({"bucket", "files1", "files2"});
  put("bucket", "folder/", "1");
  put("bucket", "folder/", "1");
  wait(5s);
  for (const TargetStatus& store : group_->status().targets) {
    EXPECT_EQ(store.tasks, 0U) << store.name;
    EXPECT_EQ(store.lag, 0s) << store.name;
  }
}

TEST_F(RefusalsTest, without_a_primary_a_repair_removes_nothing) {
  open({"a", "b"});
  const FindingSink unused;
  const RepairOptions options{.extra = Extra::remove};
  EXPECT_EQ(run(repair(context_, *group_, "b", options, unused)).error().code(), Code::unsupported);
}

TEST_F(RefusalsTest, a_key_with_an_invalid_file_name_is_a_dead_letter_until_deleted) {
  open({"bucket", "files"});
  const Keys all = {"a", "a/b", "docs/", std::string(300, 'x')};
  for (const std::string& key : all) put("bucket", key, "1");
  wait(5s);
  EXPECT_EQ(keys("bucket"), all);
  EXPECT_EQ(keys("files"), Keys{"a/b"});
  EXPECT_EQ(dead_letters("files"), (Keys{"a", "docs/", all.back()}));
  for (const std::string& key : all) put("bucket", key, "1");
  wait(5s);
  EXPECT_EQ(dead_letters("files").size(), 3U) << "rewriting the keys adds no dead letters";
  const TargetStatus files = status("files");
  EXPECT_EQ(files.lag, 0s);
  EXPECT_EQ(files.tasks, 0U);
  EXPECT_EQ(get("a", {.from = "files"}), "unsupported")
      << "the object exists, but not in this store";

  remove("docs/");
  remove(all.back());
  remove("a/b");
  wait(5s);
  EXPECT_EQ(dead_letters("files"), Keys{"a"});
  EXPECT_TRUE(run(resolve(context_, *group_, *group_, "dead_letter/files/a", ReviewAction::retry)));
  wait(1s);
  EXPECT_EQ(keys("files"), Keys{"a"});
  EXPECT_TRUE(status("files").caught_up);
}

}  // namespace
}  // namespace godwit::repair
