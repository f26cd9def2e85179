#include "coordination/coordinator.h"

#include <gtest/gtest.h>

namespace godwit {
namespace {

GroupState state(std::uint32_t epoch, std::string primary) {
  return {.epoch = epoch, .primary = std::move(primary)};
}

TEST(Succession, rejects_a_lower_epoch_and_a_new_primary_in_the_same_epoch) {
  EXPECT_TRUE(check_succession({}, state(1, "sgp1")));
  EXPECT_TRUE(check_succession(state(1, "sgp1"), state(1, "sgp1")));
  EXPECT_TRUE(check_succession(state(1, "sgp1"), state(7, "nyc3")));
  EXPECT_FALSE(check_succession(state(2, "sgp1"), state(1, "sgp1")));
  EXPECT_FALSE(check_succession(state(2, "sgp1"), state(2, "nyc3")));
  EXPECT_FALSE(check_succession({}, state(0, "sgp1")));
}

TEST(Succession, rejects_invalid_names_and_too_many_targets) {
  EXPECT_FALSE(check_succession({}, state(1, "../sgp1")));
  GroupState bad = state(1, "sgp1");
  bad.members = {{.name = "A"}};
  EXPECT_FALSE(check_succession({}, bad));
  GroupState many = state(1, "sgp1");
  for (std::size_t i = 0; i <= kMaxTargets; ++i) many.members.push_back({"t" + std::to_string(i)});
  EXPECT_TRUE(check_succession({}, many));
  many.members.push_back({"one-more"});
  EXPECT_FALSE(check_succession({}, many));
}

}  // namespace
}  // namespace godwit
