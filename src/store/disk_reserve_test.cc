#include "store/disk_reserve.h"

#include <gtest/gtest.h>

#include "support/run_task.h"
#include "support/sim/sim_world.h"
#include "world/context.h"

namespace godwit {
namespace {

class DiskReserveTest : public testing::Test {
 protected:
  /// Writes files of `size` bytes until one is refused, and returns the free space in MiB.
  double fill(SpaceUse use, Bytes size = kMiB) {
    for (; reserve_.take(use, size); --space_.free_inodes) space_.free -= size;
    return static_cast<double>(space_.free) / kMiB;
  }

  SimWorld world_{1};
  DiskSpace space_{.free = 10 * kGiB, .total = 100 * kGiB};
  int measurements_ = 0;
  DiskReserve reserve_{world_, [this] {
                         ++measurements_;
                         return space_;
                       }};
};

TEST_F(DiskReserveTest, each_use_leaves_room_for_the_next) {
  EXPECT_NEAR(fill(space_use_of(".godwit/bodies/1/2-part-3")), 1536, 2);
  EXPECT_NEAR(fill(space_use_of("key")), 1024, 2);
  EXPECT_NEAR(fill(SpaceUse::deletes), 512, 2);
  EXPECT_TRUE(reserve_.take(space_use_of(".godwit/group"), kMiB));
  EXPECT_TRUE(reserve_.take(space_use_of(".godwit/shards/01/log/1"), kMiB));
  space_.free += kGiB;
  EXPECT_TRUE(reserve_.take(SpaceUse::objects, kMiB)) << "a refusal is not cached";
}

TEST_F(DiskReserveTest, small_writes_share_one_measurement) {
  for (int i = 0; i < 1000; ++i) ASSERT_TRUE(reserve_.take(SpaceUse::objects, 4 * kKiB));
  EXPECT_EQ(measurements_, 1);
}

TEST_F(DiskReserveTest, deletes_get_half_of_what_another_program_has_left) {
  ASSERT_TRUE(reserve_.take(SpaceUse::objects, 1));
  space_.free = 100 * kMiB;
  const Context context(world_);
  ASSERT_TRUE(test::run_task(world_, context.sleep(DiskReserve::kMaxAge)));
  EXPECT_FALSE(reserve_.take(SpaceUse::objects, 1));
  EXPECT_NEAR(fill(SpaceUse::deletes), 50, 2);
}

TEST_F(DiskReserveTest, inodes_have_a_reserve_too) {
  space_.free_inodes = space_.total_inodes = 1000;
  EXPECT_TRUE(reserve_.check(SpaceUse::objects, kGiB));
  fill(SpaceUse::objects, 1);
  EXPECT_EQ(space_.free_inodes, 250U);
  EXPECT_TRUE(reserve_.take(SpaceUse::deletes, 1));
}

}  // namespace
}  // namespace godwit
