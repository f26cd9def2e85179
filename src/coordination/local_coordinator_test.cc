#include "coordination/local_coordinator.h"

#include <gtest/gtest.h>

#include "support/fake_world.h"
#include "support/run_task.h"

namespace godwit {
namespace {

/// Tests the file-based coordinator. Behaviour shared with etcd is tested in
/// tests/integration/coordinators_test.cc.
class LocalCoordination : public testing::Test {
 protected:
  LocalCoordination() { restart(); }

  [[nodiscard]] Result<std::unique_ptr<LocalCoordinator>> open() {
    return run(LocalCoordinator::open(context_, directory_));
  }
  /// Simulates a process restart.
  void restart() {
    coordinator_.reset();
    coordinator_ = open().value();
  }
  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world_, std::move(task));
  }

  [[nodiscard]] Result<GroupSnapshot> read() { return run(coordinator_->read(context_, group_)); }
  [[nodiscard]] Result<std::uint64_t> write(std::uint32_t epoch, std::uint64_t revision) {
    GroupSnapshot next{.state = {.epoch = epoch, .primary = "sgp1"}, .revision = revision};
    return run(coordinator_->compare_and_swap(context_, group_, next));
  }

  test::FakeWorld world_;
  Context context_{world_};
  std::string directory_ = world_.path("data/coordination");
  std::string group_ = "backups";
  std::unique_ptr<LocalCoordinator> coordinator_;
};

TEST_F(LocalCoordination, keeps_every_other_process_out) {
  const auto second = open();
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error().code(), Code::precondition_failed);
  EXPECT_NE(second.error().hint().find("one process serves a store"), std::string::npos);
  ASSERT_TRUE(run(coordinator_->close()));
  EXPECT_TRUE(open());
}

TEST_F(LocalCoordination, does_not_treat_a_damaged_or_newer_file_as_a_fresh_start) {
  ASSERT_TRUE(write(5, 0));
  const std::string path = "data/coordination/backups.group";
  const std::string good = read_file(world_.disk(), world_.path(path), kMiB).value();
  for (const std::string& bad : {good.substr(0, good.size() / 2), std::string(), good + "x",
                                 std::string(kMaxGroupFileSize + 1, 'x')}) {
    world_.write(path, bad);
    restart();
    for (const auto& error : {read().error(), write(1, 0).error()}) {
      EXPECT_EQ(error.code(), Code::corrupted);
      EXPECT_NE(error.message().find("backups.group: damaged"), std::string::npos);
      EXPECT_FALSE(error.hint().empty());
    }
  }
  world_.write(path, "godwit-group 99 x\n");
  restart();
  EXPECT_EQ(read().error().code(), Code::unsupported);
  world_.write("data/coordination/other.group", good);
  group_ = "other";
  EXPECT_EQ(read().error().code(), Code::corrupted) << "the file belongs to another group";
  group_ = "backups";
  world_.write(path, good);
  EXPECT_EQ(read()->state.epoch, 5U) << "a repaired file needs no restart";
}

TEST_F(LocalCoordination, does_nothing_for_a_cancelled_caller) {
  CancelSource source;
  source.cancel();
  context_ = context_.with_cancel(source.token());
  EXPECT_EQ(write(1, 0).error().code(), Code::cancelled);
  context_ = Context(world_);
  EXPECT_EQ(read().value(), GroupSnapshot());
}

}  // namespace
}  // namespace godwit
