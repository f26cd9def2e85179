// Tests catalogs whose commits fail for a while, as on a data_dir that fills up and is cleaned.
#include "support/primary_fixture.h"

namespace godwit::group {
namespace {

using CatalogFailure = PrimaryReplicaTest;

TEST_F(CatalogFailure, every_acknowledged_change_reaches_every_store) {
  open();
  for (int round = 0; round < 40; ++round) {
    const std::string prefix = std::to_string(round) + "/";
    ASSERT_TRUE(put(prefix + "deleted", "1", {.mode = Mode::sync}));
    engine_.faults().write_error = 0.15;
    std::map<std::string, std::string> expected;
    for (const std::string& key : {prefix + "a", prefix + "b", prefix + "c"}) {
      if (put(key, "1")) expected[key] = "1|1|1";
    }
    if (remove(prefix + "deleted")) expected[prefix + "deleted"] = "-|-|-";
    wait(1s);
    engine_.faults().write_error = 0;
    wait(15s);
    for (const auto& [key, bodies] : expected) ASSERT_EQ(held(key), bodies) << key;
    ASSERT_TRUE(status("nyc3").caught_up && status("fra1").caught_up) << round;
  }
}

}  // namespace
}  // namespace godwit::group
