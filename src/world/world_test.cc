#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <span>

#include "support/run_task.h"
#include "support/sim/sim_world.h"
#include "world/body.h"
#include "world/context.h"
#include "world/real/no_links.h"
#include "world/real/real_disk.h"
#include "world/real/real_world.h"
#include "world/signal.h"

namespace godwit {
namespace {

using namespace std::chrono_literals;

asio::awaitable<void> sleep_and_note(World& world, Duration pause, CancelToken cancel,
                                     std::vector<std::string>& notes) {
  const Result<void> slept = co_await world.sleep_until(world.mono_now() + pause, cancel);
  notes.push_back(slept ? "woke" : std::string(to_string(slept.error().code())));
}

asio::awaitable<void> cancel_one_of_two(World& world, std::vector<std::string>& notes) {
  CancelSource source;
  TaskGroup group(world.executor());
  group.spawn(sleep_and_note(world, 1h, source.token(), notes));
  co_await sleep_and_note(world, 1ms, {}, notes);
  source.cancel();
  co_await group.join();
}

TEST(RealWorld, a_cancelled_sleep_ends_immediately_and_a_group_joins_it) {
  RealWorld world;
  std::vector<std::string> notes;
  world.run(cancel_one_of_two(world, notes));
  EXPECT_EQ(notes, (std::vector<std::string>{"woke", "cancelled"}));
}

TEST(Body, read_all_allocates_no_excess_memory_and_enforces_its_limit) {
  RealWorld world;
  for (const std::size_t size : {0U, 1U, 100U, 4096U, 100'000U, 1'000'000U}) {
    MemoryBody body(std::string(size, 'x'));
    const Result<std::string> read = test::run_task(world, read_all(body, size));
    ASSERT_TRUE(read) << size;
    EXPECT_EQ(read->size(), size);
    EXPECT_LE(read->capacity(), std::max<std::size_t>(size, 15));
  }
  MemoryBody longer(std::string(5, 'x'));
  EXPECT_EQ(test::run_task(world, read_all(longer, 4)).error().code(), Code::limit_exceeded);
}

asio::awaitable<void> answer_from_pool(World& world, int& answer) {
  auto work = [] { return 42; };
  answer = co_await run_blocking(world, std::move(work));
}

asio::awaitable<void> sleep_until_next(World& world, Duration interval) {
  (void)co_await Context(world).sleep(until_next(world, interval));
}

TEST(RealWorld, secure_random_bytes_differ_between_worlds) {
  std::array<std::byte, 300> one{};
  std::array<std::byte, 300> two{};
  RealWorld().fill_secure_random(one);
  RealWorld().fill_secure_random(two);
  EXPECT_NE(one, two);
  const std::span<const std::byte> end = std::span(one).last(8);
  EXPECT_FALSE(std::ranges::all_of(end, [](std::byte b) { return b == std::byte{}; }));
}

TEST(RealWorld, run_blocking_resumes_with_the_result) {
  RealWorld world;
  int answer = 0;
  world.run(answer_from_pool(world, answer));
  EXPECT_EQ(answer, 42);
}

TEST(CancelToken, a_child_is_cancelled_with_its_parent_and_not_the_other_way_round) {
  CancelSource parent;
  CancelSource child(parent.token());
  CancelSource other(parent.token());
  other.cancel();
  EXPECT_FALSE(parent.token().cancelled());
  parent.cancel();
  EXPECT_TRUE(child.token().cancelled());
}

TEST(CancelToken, a_destroyed_listener_is_not_called) {
  CancelSource source;
  int calls = 0;
  {
    const CancelRegistration gone = source.token().on_cancel([&calls] { ++calls; });
  }
  const CancelRegistration stays = source.token().on_cancel([&calls] { calls += 10; });
  source.cancel();
  source.cancel();
  EXPECT_EQ(calls, 10);
}

TEST(Context, a_child_never_outlives_its_parents_deadline) {
  RealWorld world;
  const Context parent = Context(world).with_timeout(1s);
  EXPECT_LE(parent.with_timeout(1h).deadline(), parent.deadline());
}

TEST(Context, the_next_tick_is_a_future_multiple_of_the_interval) {
  SimWorld world(1);
  EXPECT_EQ(until_next(world, 500ms), 500ms - world.mono_now().time_since_epoch() % 500ms);
  ASSERT_TRUE(world.run(sleep_until_next(world, 500ms)));
  EXPECT_EQ(world.mono_now().time_since_epoch() % 500ms, 0ms);
  EXPECT_EQ(until_next(world, 500ms), 500ms) << "the next tick is a full interval later";
}

class RealDiskTest : public testing::Test {
 protected:
  RealDiskTest() { std::filesystem::create_directories(root_); }
  ~RealDiskTest() override { std::filesystem::remove_all(root_); }
  [[nodiscard]] std::string path(const std::string& name) const { return root_ + "/" + name; }

  RealDisk disk_;
  std::string root_ = testing::TempDir() + "godwit-disk-" + std::to_string(::getpid());
};

TEST_F(RealDiskTest, a_directory_that_is_removed_while_a_file_is_opened_in_it_is_not_found) {
  std::filesystem::create_directory(path("d"));
  const int held = ::open(path("d").c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC);
  ASSERT_GE(held, 0);
  std::filesystem::remove(path("d"));
  const auto file = disk_.open_unnamed("/proc/self/fd/" + std::to_string(held));
  ASSERT_FALSE(file);
  EXPECT_EQ(file.error().code(), Code::not_found) << file.error().to_string();
  ::close(held);
}

TEST_F(RealDiskTest, a_fifo_is_detected_and_opening_it_does_not_block) {
  ASSERT_EQ(::mkfifo(path("fifo").c_str(), 0600), 0);
  EXPECT_EQ(disk_.stat(path("fifo"))->type, FileType::other);
  EXPECT_TRUE(disk_.open(path("fifo"), OpenMode::read));
}

/// The parameter selects whether symbolic links are followed.
class BoundRoot : public RealDiskTest, public testing::WithParamInterface<Links> {
 protected:
  void SetUp() override {
    ASSERT_TRUE(disk_.make_directory(path("root/d"), Access::shared));
    place_ = disk_.resolve(path("root"));
    root_ = disk_.root(place_, GetParam());
    root_->bind(root_->name().value());
  }
  /// Simulates unmounting the disk.
  void unmount() {
    ASSERT_TRUE(disk_.rename(place_, place_ + ".away", OnExisting::fail));
    ASSERT_TRUE(disk_.make_directory(place_, Access::shared));
  }
  template <class T>
  static Code code(const Result<T>& result) {
    return result ? Code::internal : result.error().code();
  }
  std::string place_;
  std::unique_ptr<Root> root_;
};

TEST_P(BoundRoot, is_accessible_only_while_mounted) {
  Disk& disk = root_->disk();
  const auto file = disk.open(place_ + "/d/a", OpenMode::write_new);
  ASSERT_TRUE(file);
  unmount();
  EXPECT_EQ(code(disk.open(place_ + "/d/a", OpenMode::read)), Code::unavailable);
  EXPECT_EQ(code(disk.open(place_ + "/b", OpenMode::write_new)), Code::unavailable);
  EXPECT_EQ(code(disk.open_unnamed(place_)), Code::unavailable);
  EXPECT_EQ(code(disk.link(**file, place_ + "/b")), Code::unavailable);
  EXPECT_EQ(code(disk.stat(place_ + "/d/a")), Code::unavailable);
  EXPECT_EQ(code(disk.list(place_)), Code::unavailable);
  EXPECT_EQ(code(disk.make_directory(place_ + "/e/f", Access::shared)), Code::unavailable);
  EXPECT_EQ(code(disk.remove_file(place_ + "/d/a")), Code::unavailable);
  EXPECT_TRUE(disk_.list(place_)->empty()) << "nothing was written to the bare mount point";
  ASSERT_TRUE(disk_.remove_directory(place_));
  EXPECT_EQ(code(disk.make_directory(place_ + "/e", Access::shared)), Code::unavailable);
  EXPECT_EQ(code(disk_.stat(place_)), Code::not_found) << "the root is never recreated";
  ASSERT_TRUE(disk_.rename(place_ + ".away", place_, OnExisting::fail));
  EXPECT_TRUE(disk.open(place_ + "/d/a", OpenMode::read));
  EXPECT_TRUE(disk.open(place_ + "/b", OpenMode::write_new));
}

TEST_P(BoundRoot, accepts_any_directory_after_unbinding) {
  unmount();
  root_->bind("");
  EXPECT_TRUE(root_->disk().open(place_ + "/b", OpenMode::write_new));
}

INSTANTIATE_TEST_SUITE_P(Policies, BoundRoot, testing::Values(Links::follow, Links::refuse));

std::uint32_t mode_of(Disk& disk, const std::string& path) {
  return disk.stat(path).value().permissions.mode;
}

TEST_F(RealDiskTest, private_files_ignore_the_umask) {
  const mode_t before = ::umask(0);
  ASSERT_TRUE(disk_.open(path("private"), OpenMode::write_private));
  ASSERT_TRUE(replace_file(disk_, path("replaced"), {}, Access::owner_only));
  ASSERT_TRUE(disk_.lock(path("lock")));
  ASSERT_TRUE(disk_.open(path("shared"), OpenMode::write_new));
  ::umask(before);
  for (const char* name : {"private", "replaced", "lock"}) {
    EXPECT_EQ(mode_of(disk_, path(name)), 0600U) << name;
  }
  EXPECT_EQ(mode_of(disk_, path("shared")), 0666U);
}

TEST_F(RealDiskTest, only_our_own_directory_is_made_private) {
  const std::array known{path("d/ours")};
  ASSERT_TRUE(make_private_directory(disk_, path("d"), known));
  EXPECT_EQ(mode_of(disk_, path("d")), 0700U);
  ASSERT_EQ(::chmod(path("d").c_str(), 0755), 0);
  ASSERT_TRUE(make_private_directory(disk_, path("d"), known)) << "the directory is empty";
  EXPECT_EQ(mode_of(disk_, path("d")), 0700U);
  ASSERT_TRUE(disk_.open(path("d/else"), OpenMode::write_new));
  ASSERT_TRUE(make_private_directory(disk_, path("d"), known))
      << "the directory is already private";
  ASSERT_EQ(::chmod(path("d").c_str(), 0755), 0);
  const auto refused = make_private_directory(disk_, path("d"), known);
  ASSERT_FALSE(refused);
  EXPECT_NE(refused.error().hint().find("chmod 700 " + path("d")), std::string::npos);
  EXPECT_EQ(mode_of(disk_, path("d")), 0755U);
  ASSERT_TRUE(disk_.open(path("d/ours"), OpenMode::write_new));
  ASSERT_TRUE(make_private_directory(disk_, path("d"), known));
  EXPECT_EQ(mode_of(disk_, path("d")), 0700U);
}

TEST_F(RealDiskTest, a_secret_that_others_can_read_is_refused) {
  ASSERT_TRUE(replace_file(disk_, path("token"), as_bytes("t"), Access::owner_only));
  EXPECT_EQ(read_secret_if_there(disk_, path("token"), 10).value(), "t");
  EXPECT_EQ(read_secret_if_there(disk_, path("none"), 10).value(), std::nullopt);
  ASSERT_EQ(::chmod(path("token").c_str(), 0640), 0);
  EXPECT_EQ(read_secret_if_there(disk_, path("token"), 10).value(), "t")
      << "owned by root and readable by the group";
  for (const mode_t mode : {0644U, 0660U, 0604U}) {
    ASSERT_EQ(::chmod(path("token").c_str(), mode), 0);
    const auto read = read_secret_if_there(disk_, path("token"), 10);
    ASSERT_FALSE(read);
    EXPECT_EQ(read.error().hint(), "chmod 600 " + path("token"));
  }
}

TEST_F(RealDiskTest, the_fallback_for_old_kernels_also_rejects_links) {
  ASSERT_TRUE(disk_.make_directory(path("d/e"), Access::owner_only));
  ASSERT_TRUE(disk_.open(path("d/e/a"), OpenMode::write_new));
  ASSERT_EQ(::symlink("d", path("link").c_str()), 0);
  ASSERT_EQ(::symlink("a", path("d/e/to_a").c_str()), 0);
  const std::string root = disk_.resolve(path(""));
  for (const auto open : {open_without_links, open_by_steps}) {
    const int file = open(AT_FDCWD, root + "/d/e/a", O_RDONLY, 0);
    EXPECT_GE(file, 0);
    ::close(file);
    const int directory = open(AT_FDCWD, "/", O_RDONLY | O_DIRECTORY, 0);
    EXPECT_GE(directory, 0);
    ::close(directory);
    EXPECT_EQ(open(AT_FDCWD, root + "/link/e/a", O_RDONLY, 0), -1);
    EXPECT_EQ(open(AT_FDCWD, root + "/d/e/to_a", O_RDONLY, 0), -1);
    EXPECT_EQ(open(AT_FDCWD, root + "/none/a", O_RDONLY, 0), -1);
    EXPECT_EQ(errno, ENOENT);
  }
}

}  // namespace
}  // namespace godwit
