#include <gtest/gtest.h>

#include "store/etag.h"
#include "store/file/file_tree.h"
#include "store/file/file_uploads.h"
#include "support/sim/sim_world.h"

namespace godwit::file {
namespace {

using namespace std::chrono_literals;

constexpr const char* kNotes = "/root/.godwit/unflushed";

/// Simulates one machine across reboots, with processes that write to /root as a sync does.
class UnflushedTest : public testing::Test {
 protected:
  UnflushedTest() { boot(); }

  void boot() {
    const std::string directory = "/proc/sys/kernel/random";
    EXPECT_TRUE(world.disk().make_directory(directory, Access::shared));
    const std::string id = "boot " + std::to_string(++boots) + "\n";
    EXPECT_TRUE(replace_file(world.disk(), directory + "/boot_id", as_bytes(id)));
  }
  void pass(Duration time) { world.set_wall_clock(ahead += time); }
  void lose_power() {
    process.reset();
    world.disk().crash(Crash::power);
    world.disk().restart();
    pass(30s);
    boot();
  }
  Tree& begin_process(Fsync fsync = Fsync::batch) {
    TreeOptions options;
    options.root = "/root";
    options.fsync = fsync;
    process.emplace(world.disk(), options);
    return *process;
  }
  Result<PutResult> put(const Tree& tree, const std::string& key, const std::string& text = "x") {
    pass(10s);
    GODWIT_TRY(StagingFile staged, tree.stage(key, ++random));
    GODWIT_CHECK(staged.file->write_at(0, as_bytes(text)));
    PutOptions options;
    options.content_etag = "0123456789abcdef0123456789abcdef";
    options.modified = WallTime(1h);
    return tree.commit(staged, key, options);
  }
  /// Puts `key`, then cuts the power. The data happens to survive, but is flagged as unsynced.
  void put_and_lose_power(const std::string& key) {
    ASSERT_TRUE(put(begin_process(), key));
    ASSERT_TRUE(world.disk().sync_all("/root"));
    lose_power();
  }
  static std::string etag(const Tree& tree, const std::string& key) {
    const Result<ObjectInfo> info = tree.info(key);
    return info ? info->etag : info.error().to_string();
  }
  std::size_t notes() {
    const auto entries = world.disk().list(kNotes);
    return entries ? entries->size() : 0;
  }

  SimWorld world{1};
  std::optional<Tree> process;
  Duration ahead{};
  std::uint64_t random = 0;
  int boots = 0;
};

TEST_F(UnflushedTest, unflushed_files_are_in_doubt_after_a_power_loss_until_rewritten) {
  ASSERT_TRUE(put(begin_process(), "sound"));
  ASSERT_TRUE(process->flush());
  put_and_lose_power("a");
  const Tree& tree = begin_process();
  EXPECT_FALSE(is_doubtful(etag(tree, "sound")));
  EXPECT_TRUE(is_doubtful(etag(tree, "a")));
  EXPECT_TRUE(tree.open("a")->etag() == etag(tree, "a"));
  ASSERT_TRUE(put(tree, "a"));
  ASSERT_TRUE(put(tree, "b"));
  EXPECT_FALSE(is_doubtful(etag(tree, "a")));
  EXPECT_FALSE(is_doubtful(etag(tree, "b")));
  ASSERT_TRUE(tree.flush());
  EXPECT_FALSE(is_doubtful(etag(begin_process(), "a")));
}

TEST_F(UnflushedTest, a_multipart_object_is_synced_individually_and_not_in_doubt) {
  TreeOptions options;
  options.root = "/root";
  options.fsync = Fsync::batch;
  const auto tree = std::make_shared<const Tree>(world.disk(), options);
  Uploads uploads(tree);
  PutOptions put_options;
  put_options.modified = WallTime(1h);
  const UploadId upload = uploads.create("large", put_options, ++random).value();
  const Uploads::OpenPart open = uploads.begin_part(upload, {1, 0}, 5).value();
  ASSERT_TRUE(open.file->write_at(0, as_bytes(std::string_view("bytes"))));
  const PartInfo part = uploads.end_part(upload, open).value();
  ASSERT_TRUE(uploads.complete(upload, std::span(&part, 1), put_options));
  ASSERT_TRUE(put(*tree, "small"));
  ASSERT_TRUE(world.disk().sync_all("/root"));
  lose_power();
  EXPECT_FALSE(is_doubtful(etag(begin_process(), "large")));
  EXPECT_TRUE(is_doubtful(etag(*process, "small")));
}

TEST_F(UnflushedTest, no_power_loss_brings_a_file_back_without_its_sidecar) {
  world.disk().faults("/root").attributes = false;
  for (int i = 0; i < 200; ++i) {
    const std::string key = "a" + std::to_string(i);
    ASSERT_TRUE(put(begin_process(), key));
    ASSERT_TRUE(process->flush());
    const std::string known = etag(*process, key);
    if (i % 2 == 0) {
      ASSERT_TRUE(process->remove(key));
    } else {
      ASSERT_TRUE(put(*process, key, "another"));
    }
    lose_power();
    const auto there = begin_process().info(key);
    if (!there || there->size > 1 || is_doubtful(there->etag)) continue;
    EXPECT_EQ(there->etag, known) << key;
  }
}

TEST_F(UnflushedTest, files_stay_in_doubt_across_runs_that_write_other_keys) {
  put_and_lose_power("a");
  ASSERT_TRUE(put(begin_process(Fsync::always), "b"));
  EXPECT_TRUE(is_doubtful(etag(begin_process(), "a")));
  put_and_lose_power("c");
  const Tree& tree = begin_process();
  EXPECT_TRUE(is_doubtful(etag(tree, "a")));
  EXPECT_FALSE(is_doubtful(etag(tree, "b")));
  EXPECT_TRUE(is_doubtful(etag(tree, "c")));
}

TEST_F(UnflushedTest, a_reader_sees_that_another_process_closed_the_marker) {
  put_and_lose_power("a");
  TreeOptions options;
  options.root = "/root";
  const Tree reader(world.disk(), options);
  EXPECT_TRUE(is_doubtful(etag(reader, "a")));
  ASSERT_TRUE(put(begin_process(), "b"));
  EXPECT_TRUE(is_doubtful(etag(reader, "a")));
  EXPECT_FALSE(is_doubtful(etag(reader, "b")));
}

TEST_F(UnflushedTest, a_flushed_or_read_only_run_leaves_no_marker) {
  const Tree& tree = begin_process();
  ASSERT_TRUE(tree.flush());
  EXPECT_FALSE(world.disk().stat(kNotes));
  ASSERT_TRUE(put(tree, "a"));
  ASSERT_TRUE(put(tree, "b"));
  EXPECT_EQ(notes(), 1);
  ASSERT_TRUE(tree.flush());
  EXPECT_EQ(notes(), 0);
  lose_power();
  EXPECT_EQ(notes(), 0) << "the marker's removal was not durable";
}

TEST_F(UnflushedTest,
       a_killed_process_leaves_nothing_in_doubt_and_the_next_flush_removes_its_marker) {
  ASSERT_TRUE(put(begin_process(), "a"));
  process.reset();
  world.disk().crash(Crash::process);
  world.disk().restart();
  const Tree& tree = begin_process();
  EXPECT_FALSE(is_doubtful(etag(tree, "a")));
  EXPECT_EQ(notes(), 1);
  ASSERT_TRUE(tree.flush());
  EXPECT_EQ(notes(), 0);
  lose_power();
  EXPECT_EQ(etag(begin_process(), "a"), "0123456789abcdef0123456789abcdef");
}

TEST_F(UnflushedTest, the_marker_of_a_live_process_is_not_removed) {
  TreeOptions options;
  options.root = "/root";
  options.fsync = Fsync::batch;
  Tree other(world.disk(), options);
  ASSERT_TRUE(put(other, "a"));
  ASSERT_TRUE(put(begin_process(), "b"));
  EXPECT_EQ(notes(), 2);
  ASSERT_TRUE(process->flush());
  EXPECT_EQ(notes(), 1);
  ASSERT_TRUE(put(other, "c"));
  ASSERT_TRUE(world.disk().sync_all("/root"));
  lose_power();
  EXPECT_TRUE(is_doubtful(etag(begin_process(), "c")));
}

TEST_F(UnflushedTest, a_failed_flush_puts_its_files_in_doubt) {
  const Tree& tree = begin_process();
  ASSERT_TRUE(put(tree, "a"));
  world.disk().faults("/root").sync_error = 1;
  EXPECT_FALSE(tree.flush());
  world.disk().faults("/root").sync_error = 0;
  EXPECT_FALSE(tree.flush()) << "data lost by the first flush is still missing";
  EXPECT_TRUE(is_doubtful(etag(begin_process(), "a")));
  lose_power();
  EXPECT_TRUE(is_doubtful(etag(begin_process(), "a")) || !process->info("a"));
  ASSERT_TRUE(put(*process, "a"));
  ASSERT_TRUE(process->flush());
  EXPECT_FALSE(is_doubtful(etag(begin_process(), "a")));
}

TEST_F(UnflushedTest, a_clock_that_moves_back_hides_nothing) {
  put_and_lose_power("a");
  pass(-1h);
  ASSERT_TRUE(put(begin_process(), "b"));
  EXPECT_TRUE(is_doubtful(etag(*process, "a"))) << "the clock moved back across the power loss";
  EXPECT_FALSE(is_doubtful(etag(*process, "b")));
  ASSERT_TRUE(process->flush());
  pass(24h * 30);
  ASSERT_TRUE(put(begin_process(), "c"));
  pass(-1h);
  ASSERT_TRUE(put(*process, "d"));
  ASSERT_TRUE(world.disk().sync_all("/root"));
  lose_power();
  EXPECT_TRUE(is_doubtful(etag(begin_process(), "c")));
  EXPECT_TRUE(is_doubtful(etag(*process, "d"))) << "the clock moved back during the run";
}

TEST_F(UnflushedTest, markers_of_many_power_losses_are_merged) {
  constexpr std::size_t kLosses = 30;
  for (std::size_t i = 0; i < kLosses; ++i) put_and_lose_power(std::to_string(i));
  ASSERT_TRUE(put(begin_process(), "sound"));
  EXPECT_LE(notes(), 10);
  for (std::size_t i = 0; i < kLosses; ++i) {
    EXPECT_TRUE(is_doubtful(etag(begin_process(), std::to_string(i)))) << i;
  }
  EXPECT_FALSE(is_doubtful(etag(begin_process(), "sound")));
}

TEST_F(UnflushedTest, an_invalid_marker_puts_all_files_in_doubt) {
  ASSERT_TRUE(put(begin_process(), "a"));
  ASSERT_TRUE(process->flush());
  ASSERT_TRUE(replace_file(world.disk(), std::string(kNotes) + "/0123456789abcdef",
                           as_bytes(std::string_view("{\"format\":2}"))));
  EXPECT_TRUE(is_doubtful(etag(begin_process(), "a")));
  ASSERT_TRUE(put(*process, "a"));
  EXPECT_FALSE(is_doubtful(etag(*process, "a")));
}

TEST_F(UnflushedTest, an_unreadable_marker_is_an_error) {
  put_and_lose_power("a");
  world.disk().faults(kNotes).read_error = 1;
  EXPECT_FALSE(begin_process().info("a"));
  world.disk().faults(kNotes).read_error = 0;
  EXPECT_TRUE(is_doubtful(etag(*process, "a")));
}

}  // namespace
}  // namespace godwit::file
