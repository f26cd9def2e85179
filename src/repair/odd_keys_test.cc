// Tests keys that are not valid paths, in groups with directories.
#include "repair/review.h"
#include "repair/verify.h"
#include "store/file/file_store.h"
#include "support/group_fixture.h"

namespace godwit::repair {
namespace {

using namespace std::chrono_literals;
using Keys = std::vector<std::string>;

/// A region whose name starts with "files" has a directory store, and any other a memory store.
class OddKeys : public group::GroupFixture {
 protected:
  OddKeys() { registry_.add(file::file_scheme()); }
  std::unique_ptr<Store> store_of(const std::string& region) override {
    if (!region.starts_with("files")) return GroupFixture::store_of(region);
    StoreSpec spec{.scheme = "file", .name = region, .prefix = "/" + region};
    spec.options["missing"] = "empty";
    spec.options["escape_keys"] = escape_keys_;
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

  std::string escape_keys_ = "yes";
};

TEST_F(OddKeys, a_file_and_a_folder_of_the_same_name_are_no_conflict) {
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
    EXPECT_EQ(keys(store.name), (Keys{"later", "report", "report/2024.csv", "report/2025.csv"}));
    EXPECT_TRUE(store.caught_up);
    EXPECT_EQ(to_review(ReviewKind::conflict, store.name), Keys{});
  }
}

TEST_F(OddKeys, an_older_version_with_an_invalid_file_name_blocks_nothing) {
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

TEST_F(OddKeys, without_a_primary_a_repair_removes_nothing) {
  open({"a", "b"});
  const FindingSink unused;
  const RepairOptions options{.extra = Extra::remove};
  EXPECT_EQ(run(repair(context_, *group_, "b", options, unused)).error().code(), Code::unsupported);
}

TEST_F(OddKeys, rejected_objects_are_dead_letters_until_deleted_and_delay_no_other_key) {
  escape_keys_ = "no";
  open({"bucket", "files"});
  wait(5s);
  Keys rejected;
  for (int i = 100; i < 190; ++i) rejected.push_back(std::to_string(i) + "/");
  for (const std::string& key : rejected) put("bucket", key, "1");
  wait(100ms);
  put("bucket", "ordinary", "1");
  wait(100ms);
  EXPECT_EQ(keys("files"), Keys{"ordinary"});
  EXPECT_EQ(dead_letters("files"), rejected);
  EXPECT_EQ(status("files").dead_letters, rejected.size());
  EXPECT_FALSE(status("files").caught_up);

  for (const std::string& key : rejected) remove(key);
  wait(5s);
  EXPECT_EQ(dead_letters("files"), Keys{});
  EXPECT_TRUE(status("files").caught_up);
}

}  // namespace
}  // namespace godwit::repair
