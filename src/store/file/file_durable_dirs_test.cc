#include <gtest/gtest.h>

#include "store/file/file_tree.h"
#include "support/sim/sim_world.h"

namespace godwit::file {

TEST(DurableDirectories, a_put_is_durable_after_another_program_has_removed_its_folders) {
  SimWorld world(1);
  const Tree tree(world.disk(), {.root = "/root"});
  const auto put = [&](const std::string& key) -> Result<PutResult> {
    GODWIT_TRY(StagingFile staged, tree.stage(key, world.random()));
    return tree.commit(staged, key, {});
  };
  std::string folder = "d/0";
  ASSERT_TRUE(put(folder + "/a"));
  for (int round = 0; round < 20; ++round) {  // A power loss keeps some changes by chance.
    ASSERT_TRUE(world.disk().remove_file("/root/" + folder + "/a"));
    ASSERT_TRUE(world.disk().remove_directory("/root/" + folder));
    ASSERT_TRUE(world.disk().remove_directory("/root/d"));
    ASSERT_TRUE(world.disk().sync_directory("/root"));
    folder = "d/" + std::to_string(round / 2);
    ASSERT_TRUE(put(folder + "/a"));
    world.disk().crash(Crash::power);
    world.disk().restart();
    ASSERT_TRUE(tree.stat(folder + "/a")) << round;
  }
}

}  // namespace godwit::file
