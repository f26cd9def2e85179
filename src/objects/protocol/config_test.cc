#include "objects/protocol/config.h"

#include <gtest/gtest.h>

namespace godwit::objects {
namespace {

TEST(AccessKey, a_prefix_limits_a_right_to_a_part_of_the_bucket) {
  const AccessKey key{.read = {"team-*/public/"}, .write = {"logs"}};
  EXPECT_TRUE(key.may(Right::read, "team-a", "public/k"));
  EXPECT_FALSE(key.may(Right::read, "team-a", "public"));
  EXPECT_FALSE(key.may(Right::read, "team-a", ""));
  EXPECT_FALSE(key.may(Right::read, "logs", "public/k"));
  EXPECT_TRUE(key.may(Right::write, "logs", ""));
  EXPECT_FALSE(key.may(Right::write, "logs-2", ""));
  EXPECT_TRUE(key.may_somewhere(Right::any, "team-a"));
  EXPECT_FALSE(key.may_somewhere(Right::write, "team-a"));
}

TEST(Pattern, an_overlap_takes_the_narrower_bucket_and_the_narrower_prefix) {
  EXPECT_EQ(overlap("*/a/", "photos"), "photos/a/");
  EXPECT_EQ(overlap("ph*/a", "p*/a/b"), "ph*/a/b");
  EXPECT_EQ(overlap("photos", "photos/"), "photos");
  EXPECT_EQ(overlap("photos/a", "photos/b"), std::nullopt);
  EXPECT_EQ(overlap("a*", "b*"), std::nullopt);
}

TEST(Pattern, only_the_bucket_may_end_in_a_wildcard) {
  for (const char* good : {"*", "a*", "abc", "abc/", "*/x y/"})
    EXPECT_TRUE(check_pattern(good)) << good;
  for (const char* bad : {"", "/a", "a*c", "Abc", "abc/*", "abc/x\n*"})
    EXPECT_FALSE(check_pattern(bad)) << bad;
}

TEST(BucketConfig, a_key_belongs_to_the_innermost_bucket) {
  const Config config{.buckets = {{"all", {"g"}}, {"part", {"g", "p/"}}}, .new_buckets_in = "n"};
  EXPECT_EQ(config.bucket_of("g", "p/k"), "part");
  EXPECT_EQ(config.bucket_of("g", "q/k"), "all");
  EXPECT_EQ(config.bucket_of("n", "photos/k"), "photos");
  EXPECT_EQ(config.bucket_of("n", "photos"), "");
  EXPECT_EQ(config.bucket_of("n", "part/k"), "") << "the configured bucket hides the folder";
  EXPECT_EQ(config.bucket_of("other", "p/k"), "");
}

}  // namespace
}  // namespace godwit::objects
