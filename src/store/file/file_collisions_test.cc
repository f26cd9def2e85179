// Tests keys whose paths collide, in a directory with escape_keys=yes.
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <thread>

#include "store/file/file_store.h"
#include "store/file/file_tree.h"
#include "store/objects.h"
#include "support/run_task.h"
#include "support/sim/sim_world.h"
#include "support/store_calls.h"
#include "world/real/real_world.h"

namespace godwit::file {
namespace {

using Contents = std::map<std::string, std::string>;

class Collisions : public testing::Test {
 protected:
  Collisions() { open("/s"); }

  void open(const std::string& root) {
    const std::string url = "file://" + root + "?missing=empty&escape_keys=yes";
    store_ = file_scheme().open(world_, parse_store_url(url, "/").value()).value();
  }
  Result<PutResult> put(const std::string& key, const std::string& value,
                        const PutOptions& options = {}) {
    return test::run_task(world_, test::put_object(context_, *store_, key, value, options));
  }
  Result<std::string> get(const std::string& key) {
    return test::run_task(world_, test::read_object(context_, *store_, key));
  }
  Result<void> remove(const std::string& key) {
    return test::run_task(world_, remove_one(context_, *store_, key));
  }
  /// Reads all listed objects, and checks the order of the listing.
  Contents contents(const std::string& prefix = "") {
    Contents all;
    for (const auto listing = store_->list({.prefix = prefix});;) {
      const auto page = test::run_task(world_, listing->next(context_)).value();
      if (page.empty()) return all;
      for (const ListEntry& entry : page) {
        EXPECT_TRUE(all.empty() || all.rbegin()->first < entry.key) << entry.key;
        all[entry.key] = get(entry.key).value_or("unreadable");
      }
    }
  }

  SimWorld world_{1};
  Context context_{world_};
  std::unique_ptr<Store> store_;
};

TEST_F(Collisions, keys_coexist_in_any_order) {
  world_.disk().fold_case();
  std::vector<std::string> keys = {"A", "a", "a/b", "a/b/" + std::string(250, 'c')};
  do {
    Contents expected;
    for (const std::string& key : keys) ASSERT_TRUE(put(key, expected[key] = key));
    EXPECT_TRUE(world_.disk().stat("/s/" + keys.front())) << "the first key keeps its name";
    EXPECT_EQ(contents("A/"), Contents());
    for (const std::string& key : keys) {
      EXPECT_EQ(put(key, "", {.condition = Condition::absent}).error().code(),
                Code::precondition_failed);
      ASSERT_TRUE(put(key, expected[key] = "new"));
      EXPECT_EQ(contents(), expected);
      EXPECT_EQ(test::run_task(world_, store_->head(context_, key))->metadata, Metadata());
      ASSERT_TRUE(remove(key));
      expected.erase(key);
      EXPECT_EQ(get(key).error().code(), Code::not_found);
    }
  } while (std::ranges::next_permutation(keys).found);
}

TEST_F(Collisions, a_file_of_another_program_replaces_an_escaped_object) {
  ASSERT_TRUE(put("a/b", "") && put("a", "escaped") && remove("a/b"));
  ASSERT_TRUE(replace_file(world_.disk(), "/s/a", as_bytes(std::string_view("external"))));
  EXPECT_EQ(contents(), (Contents{{"a", "external"}}));
  ASSERT_TRUE(remove("a"));
  EXPECT_EQ(contents(), Contents());
}

TEST_F(Collisions, an_object_returns_to_its_own_path_when_the_collision_ends) {
  const PutOptions typed{.metadata = {.content_type = "text/plain"}};
  for (const bool has_attributes : {true, false}) {
    const std::string root = has_attributes ? "/with" : "/without";
    world_.disk().faults(root).attributes = has_attributes;
    open(root);
    const std::string key = "a/b/c";
    ASSERT_TRUE(put("a", "file") && put(key, "1", typed) && put("a/b/d", "2") && put("a/e", "3"));
    const ObjectInfo before = test::run_task(world_, store_->head(context_, key)).value();
    ASSERT_TRUE(remove("a"));
    EXPECT_EQ(read_file(world_.disk(), root + "/a/b/c", kKiB).value(), "1");
    const ObjectInfo after = test::run_task(world_, store_->head(context_, key)).value();
    EXPECT_EQ(after.etag, before.etag);
    EXPECT_EQ(after.metadata, typed.metadata);
    ASSERT_TRUE(put("a", "escaped") && remove(key) && remove("a/b/d") && remove("a/e"));
    EXPECT_EQ(read_file(world_.disk(), root + "/a", kKiB).value(), "escaped");
    EXPECT_FALSE(world_.disk().stat(root + "/.godwit/escaped"));
  }
}

TEST_F(Collisions, a_folder_is_a_directory_for_as_long_as_its_key_exists) {
  ASSERT_TRUE(put("a/b/", ""));
  EXPECT_TRUE(world_.disk().list("/s/a/b"));
  for (const char* key : {"a/b/c", "a/b", "a"}) {
    ASSERT_TRUE(put(key, "1") && remove(key));
    EXPECT_TRUE(world_.disk().list("/s/a/b")) << key;
  }
  ASSERT_TRUE(remove("a/b/"));
  EXPECT_FALSE(world_.disk().stat("/s/a"));
}

TEST_F(Collisions, a_power_loss_at_any_step_leaves_the_old_or_the_new_object) {
  // An empty value is a delete.
  const std::vector<std::pair<std::string, std::string>> writes = {
      {"a", "1"}, {"a/b", "2"}, {"a", ""}, {"a/b", "3"}, {"a/b", ""}, {"a/b", "4"}, {"a", "5"}};
  for (int crash_at = 1, calls = 1; crash_at <= calls + 1; ++crash_at) {
    const std::string root = "/" + std::to_string(crash_at);
    ASSERT_TRUE(world_.disk().make_directory(root, Access::shared) &&
                world_.disk().sync_directory("/"));
    open(root);
    calls = 0;
    world_.disk().on_call([&] {
      if (++calls == crash_at) world_.disk().crash(Crash::power);
    });
    Contents before;
    Contents after;
    for (const auto& [key, value] : writes) {
      after[key] = value;
      if (value.empty()) after.erase(key);
      if (value.empty() ? !remove(key) : !put(key, value)) break;
      before = after;
    }
    world_.disk().on_call(nullptr);
    world_.disk().restart();
    open(root);
    const Contents found = contents();
    ASSERT_TRUE(found == before || found == after) << "crash at call " << crash_at;
  }
}

TEST(ConcurrentCollisions, threads_never_disturb_each_others_keys) {
  RealWorld world;
  const std::string root = testing::TempDir() + "godwit-collide-" + std::to_string(world.random());
  const Tree tree(world.disk(),
                  {.root = root, .fsync = Fsync::never, .collisions = OnCollision::escape});
  const auto write_and_delete = [&tree](const std::string& key) {
    for (int round = 0; round < 300; ++round) {
      StagingFile staged = tree.stage(key, key.size()).value();
      const Result<PutResult> stored = tree.commit(staged, key, {.condition = Condition::absent});
      ASSERT_TRUE(stored) << stored.error().to_string();
      ASSERT_EQ(tree.info(key).value().etag, stored->etag);
      ASSERT_TRUE(tree.remove(key));
      ASSERT_FALSE(tree.info(key));
    }
  };
  std::vector<std::jthread> threads;
  for (const char* key : {"a", "a/b", "a/b/c"}) threads.emplace_back(write_and_delete, key);
  threads.clear();
  std::filesystem::remove_all(root);
}

}  // namespace
}  // namespace godwit::file
