#include "world/rate_limit.h"

#include <gtest/gtest.h>

namespace godwit {
namespace {

using namespace std::chrono_literals;

constexpr MonoTime kFirstCall = MonoTime(1h);

TEST(RateLimit, allows_a_burst_and_then_the_configured_rate) {
  RateLimit limit({.per_second = 10, .burst = 3});
  for (int i = 0; i < 3; ++i) EXPECT_FALSE(limit.take("a", kFirstCall));
  EXPECT_EQ(limit.take("a", kFirstCall), 100ms);
  EXPECT_EQ(limit.take("a", kFirstCall + 50ms), 50ms);
  EXPECT_FALSE(limit.take("a", kFirstCall + 100ms));
  EXPECT_TRUE(limit.take("a", kFirstCall + 100ms));
  for (int i = 0; i < 3; ++i)
    EXPECT_FALSE(limit.take("a", kFirstCall + 1h)) << "no more than a burst";
  EXPECT_TRUE(limit.take("a", kFirstCall + 1h));
}

TEST(RateLimit, each_caller_has_a_separate_budget) {
  RateLimit limit({.per_second = 1, .burst = 1});
  EXPECT_FALSE(limit.take("a", kFirstCall));
  EXPECT_TRUE(limit.take("a", kFirstCall));
  EXPECT_FALSE(limit.take("b", kFirstCall));
}

TEST(RateLimit, a_zero_rate_allows_all_calls_and_tracks_no_callers) {
  RateLimit limit({});
  for (int i = 0; i < 1000; ++i) EXPECT_FALSE(limit.take("a", kFirstCall));
  EXPECT_EQ(limit.callers(), 0U);
}

TEST(RateLimit, the_number_of_tracked_callers_is_bounded) {
  RateLimit limit({.per_second = 1, .burst = 1});
  for (std::size_t i = 0; i < RateLimit::kMaxCallers; ++i) {
    EXPECT_FALSE(limit.take(std::to_string(i), kFirstCall));
  }
  EXPECT_FALSE(limit.take("one more", kFirstCall)) << "taken from the shared overflow bucket";
  EXPECT_TRUE(limit.take("yet another", kFirstCall));
  EXPECT_LE(limit.callers(), RateLimit::kMaxCallers + 1);
  EXPECT_FALSE(limit.take("yet another", kFirstCall + 1min));
  EXPECT_LE(limit.callers(), 2U) << "idle callers are evicted";
}

}  // namespace
}  // namespace godwit
