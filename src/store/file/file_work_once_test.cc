// Tests the shortcuts of a directory: linked versions and cached reads.
#include <gtest/gtest.h>

#include "store/file/file_store.h"
#include "store/objects.h"
#include "support/run_task.h"
#include "support/sim/sim_world.h"
#include "world/signal.h"

namespace godwit::file {
namespace {

using namespace std::chrono_literals;

constexpr const char* kOlder = ".godwit/bodies/1/older";
constexpr const char* kHeld = ".godwit/bodies/1/held";
constexpr Bytes kLargeSize = 256 * kKiB + 1;

/// A directory store of a group, on a simulated disk.
struct GroupDirectory {
  explicit GroupDirectory(std::uint64_t seed = 1) : world(seed) { restart(); }

  void restart() {
    disk.on_call(nullptr);
    disk.restart();
    const auto spec = parse_store_url("file:///d?escape_keys=yes&metadata_copies=yes", "/");
    store = file_scheme().open(world, spec.value()).value();
    store->mount_point()->bind("d");
  }
  void lose_power_at(std::uint64_t call) {
    disk.on_call([this, call]() mutable {
      if (call-- == 0) disk.crash(Crash::power);
    });
  }
  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world, std::move(task));
  }
  bool put(const std::string& key, const std::string& data, const std::string& type = "") {
    MemoryBody body(data);
    const PutOptions options{.metadata = {.content_type = type}};
    return run(store->put(context, key, {&body, data.size()}, options)).has_value();
  }
  bool copy(const std::string& from, const std::string& to, const std::string& type) {
    const CopySource source{.store = store.get(), .key = from, .metadata = MetadataFrom::options};
    return run(store->copy(context, to, source, {.metadata = {.content_type = type}})).has_value();
  }
  bool remove(const std::string& key) { return run(remove_one(context, *store, key)).has_value(); }
  std::string type_of(const std::string& key) {
    const auto info = run(store->head(context, key));
    return info ? info->metadata.content_type : "absent";
  }
  std::string read(const std::string& key) {
    const auto got = run(store->get(context, key, {}));
    return got ? run(read_all(*got->body, kGiB)).value() : "absent";
  }
  std::uint64_t inode_of(const std::string& key) { return disk.stat("/d/" + key).value().inode; }
  std::unique_ptr<File> edit(const std::string& key) {
    return disk.open("/d/" + key, OpenMode::write_existing).value();
  }
  void wait() { run(context.sleep(2s)).value(); }

  SimWorld world;
  SimDisk& disk = world.disk();
  Context context{world};
  std::unique_ptr<Store> store;
  const std::string a = std::string(kLargeSize, 'a');
};

class LinkedVersion : public testing::Test, public GroupDirectory {};

TEST_F(LinkedVersion, keeps_its_file_and_has_metadata_for_each_name) {
  ASSERT_TRUE(put("k", a, "current"));
  const std::uint64_t inode = inode_of("k");
  ASSERT_TRUE(copy("k", kOlder, "first attempt") && copy("k", kOlder, "older"));
  EXPECT_EQ(type_of("k"), "current");
  ASSERT_TRUE(remove("k") && copy(kOlder, kHeld, "held") && copy(kHeld, "k", "again"));
  EXPECT_EQ(inode_of("k"), inode);
  EXPECT_EQ(type_of("k"), "again");
  EXPECT_EQ(type_of(kHeld), "held");
  EXPECT_EQ(type_of(kOlder), "older");
  EXPECT_TRUE(disk.list("/d/.godwit/tmp")->empty());
}

TEST_F(LinkedVersion, is_copied_if_another_program_can_still_write_the_file) {
  ASSERT_TRUE(put("k", "text"));
  auto writer = edit("k");
  ASSERT_TRUE(copy("k", kOlder, "older"));
  EXPECT_NE(inode_of("k"), inode_of(kOlder));
  ASSERT_TRUE(disk.link(*writer, "/elsewhere"));
  writer.reset();
  ASSERT_TRUE(copy("k", kOlder, "older"));
  EXPECT_NE(inode_of("k"), inode_of(kOlder));
}

TEST_F(LinkedVersion, loses_its_metadata_if_the_key_is_edited_in_place) {
  ASSERT_TRUE(put("k", a, "current") && copy("k", kOlder, "older"));
  wait();
  ASSERT_TRUE(edit("k")->write_at(kLargeSize / 2, as_bytes("edit")));
  EXPECT_EQ(type_of(kOlder), "");
  EXPECT_EQ(type_of("k"), "current");
}

TEST_F(LinkedVersion, keeps_its_metadata_if_it_is_touched_in_the_history) {
  ASSERT_TRUE(put("k", "text") && copy("k", kOlder, "older") && remove("k"));
  ASSERT_TRUE(edit(kOlder)->set_modified(world.wall_now() + 1h));
  EXPECT_EQ(type_of(kOlder), "older");
}

TEST(SpareFolder, outlasts_its_last_body_until_another_folder_is_used) {
  GroupDirectory group;
  const auto exists = [&](const std::string& folder) {
    return group.disk.stat("/d/.godwit/bodies/" + folder).has_value();
  };
  for (const char* const key : {".godwit/bodies/run/0/a", ".godwit/bodies/run/1/b"})
    ASSERT_TRUE(group.put(key, "body") && group.remove(key));
  EXPECT_FALSE(exists("run/0"));
  EXPECT_TRUE(exists("run/1"));
  ASSERT_TRUE(group.run(group.store->close()));
  EXPECT_FALSE(exists("run"));
}

TEST(LinkedVersionAndPowerLoss, leave_the_state_before_or_after_each_step) {
  const std::vector<std::string> states = {"old absent", "old kept",   "new kept",
                                           "again kept", "again anew", "again anew"};
  for (const bool has_attributes : {true, false}) {
    for (std::uint64_t call = 0, steps = 0; steps < 4; ++call) {
      GroupDirectory d(call);
      d.disk.faults("/d").attributes = has_attributes;
      ASSERT_TRUE(d.put("k", d.a, "old"));
      d.lose_power_at(call);
      steps = d.copy("k", kOlder, "kept") ? 1 : 0;
      if (d.put("k", "text", "new")) ++steps;
      if (d.copy(kOlder, "k", "again")) ++steps;
      if (d.copy("k", kOlder, "anew")) ++steps;
      d.disk.crash(Crash::power);
      d.restart();
      const std::string state = d.type_of("k") + " " + d.type_of(kOlder);
      ASSERT_TRUE(state == states[steps] || state == states[steps + 1]) << call << ": " << state;
      ASSERT_TRUE(d.read(steps == 0 ? "k" : kOlder) == d.a) << call;
    }
  }
}

/// The parameter is the number of concurrent puts.
using BackgroundPutsAndPowerLoss = testing::TestWithParam<std::size_t>;
INSTANTIATE_TEST_SUITE_P(Batches, BackgroundPutsAndPowerLoss, testing::Values(3, 10));

TEST_P(BackgroundPutsAndPowerLoss, keep_what_was_acknowledged_and_damage_no_file) {
  const std::size_t count = GetParam();
  bool is_complete = false;
  for (std::uint64_t call = 0; !is_complete; ++call) {
    SCOPED_TRACE(call);
    GroupDirectory d(call);
    const std::string data(2000, 'x');
    const auto key_of = [](std::size_t i) {
      return "folder" + std::to_string(i % 2) + "/" + std::to_string(i);
    };
    const auto put = [&](std::string key) -> Task<PutResult> {
      ViewBody body(as_bytes(data));
      const PutOptions options{.metadata = {.content_type = "new"}, .is_background = true};
      co_return co_await d.store->put(d.context, key, {&body, data.size()}, options);
    };
    ASSERT_TRUE(d.put(key_of(0), "old", "old"));
    d.lose_power_at(call);
    std::vector<Result<PutResult>> results(count);
    TaskGroup puts(d.world.executor());
    for (std::size_t i = 0; i < count; ++i) puts.spawn(store_result(put(key_of(i)), results.at(i)));
    ASSERT_TRUE(d.world.run(puts.join()));
    is_complete = std::ranges::all_of(results, &Result<PutResult>::has_value);
    d.disk.crash(Crash::power);
    d.restart();
    for (std::size_t i = 0; i < count; ++i) {
      const std::string found = d.read(key_of(i));
      const std::string before = i == 0 ? "old" : "absent";
      ASSERT_TRUE(found == data || (!results.at(i) && found == before));
      ASSERT_EQ(d.type_of(key_of(i)), found == data ? "new" : before);
    }
  }
}

class CachedRead : public testing::Test, public GroupDirectory {
 protected:
  int calls_to_read(const std::string& key, const std::string& expected) {
    int calls = 0;
    disk.on_call([&calls] { ++calls; });
    EXPECT_EQ(read(key), expected);
    disk.on_call(nullptr);
    return calls;
  }
};

TEST_F(CachedRead, takes_one_call_and_sees_the_changes_of_other_programs) {
  ASSERT_TRUE(put("k", "old", "type"));
  for (int i = 0; i < 2; ++i) EXPECT_GT(calls_to_read("k", "old"), 1) << "the ctime is too recent";
  wait();
  EXPECT_GT(calls_to_read("k", "old"), 1);
  EXPECT_EQ(calls_to_read("k", "old"), 1);
  EXPECT_EQ(type_of("k"), "type");
  disk.faults("/d").cache_miss = 1;
  EXPECT_GT(calls_to_read("k", "old"), 1);
  disk.faults("/d").cache_miss = 0;
  ASSERT_TRUE(replace_file(disk, "/d/k", as_bytes("new")));
  EXPECT_EQ(type_of("k"), "");
}

TEST_F(CachedRead, never_answers_a_health_check) {
  ASSERT_TRUE(put(".godwit/group", "marker"));
  wait();
  for (int i = 0; i < 2; ++i) EXPECT_GT(calls_to_read(".godwit/group", "marker"), 1);
}

}  // namespace
}  // namespace godwit::file
