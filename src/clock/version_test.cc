#include "clock/version.h"

#include <gtest/gtest.h>

#include <random>

namespace godwit {
namespace {

using namespace std::chrono_literals;

WallTime at(Duration since_epoch) { return WallTime(since_epoch); }

TEST(HybridClock, never_goes_back_when_the_wall_clock_does) {
  HybridClock clock(1min, {});
  HybridTime last;
  std::mt19937_64 random(1);
  for (int i = 0; i < 100'000; ++i) {
    const Duration wall = 1h + Duration(static_cast<Duration::rep>(random() % 60'000'000'000ULL));
    const HybridTime now = clock.tick(at(wall));
    EXPECT_GT(now, last);
    EXPECT_GE(now.wall() + 1ms, at(std::chrono::floor<std::chrono::milliseconds>(wall)));
    last = now;
  }
}

TEST(HybridClock, counts_within_a_millisecond_and_carries_into_the_next) {
  HybridClock clock(1min, {});
  const HybridTime first = clock.tick(at(1h));
  EXPECT_EQ(first.counter(), 0);
  EXPECT_EQ(clock.tick(at(1h)).counter(), 1);
  for (int i = 0; i < 0x10000; ++i) (void)clock.tick(at(1h));
  EXPECT_EQ(clock.last().wall(), at(1h + 1ms));
}

TEST(HybridClock, advances_past_observed_times_and_its_previous_run) {
  HybridClock clock(1min, HybridTime::at(at(2h)));
  EXPECT_GT(clock.tick(at(1h)), HybridTime::at(at(2h)));
  ASSERT_TRUE(clock.observe(HybridTime::at(at(3h)), at(3h - 30s)));
  EXPECT_GT(clock.tick(at(3h - 30s)), HybridTime::at(at(3h)));
}

TEST(HybridClock, rejects_a_remote_time_far_in_the_future) {
  HybridClock clock(1min, {});
  const HybridTime before = clock.tick(at(1h));
  const auto observed = clock.observe(HybridTime::at(at(1h + 61s)), at(1h));
  ASSERT_FALSE(observed);
  EXPECT_EQ(observed.error().code(), Code::precondition_failed);
  EXPECT_EQ(clock.last(), before);
  EXPECT_TRUE(clock.observe(HybridTime::at(at(1h + 60s)), at(1h)));
}

TEST(HybridClock, accepts_its_own_times_after_the_wall_clock_steps_back) {
  HybridClock clock(1min, {});
  const HybridTime fast = clock.tick(at(2h));
  EXPECT_TRUE(clock.observe(fast, at(1h)));
  EXPECT_FALSE(clock.observe(HybridTime{fast.value + 1}, at(1h)));
  EXPECT_EQ(clock.last(), fast);
}

TEST(HybridClock, times_before_1970_are_1970) { EXPECT_EQ(HybridTime::at(at(-1h)).value, 0); }

TEST(Version, is_ordered_by_epoch_then_time_then_region) {
  const Version base{1, HybridTime{100}, "b"};
  EXPECT_LT(base, (Version{2, HybridTime{1}, "a"}));
  EXPECT_LT(base, (Version{1, HybridTime{101}, "a"}));
  EXPECT_LT(base, (Version{1, HybridTime{100}, "c"}));
}

TEST(Version, round_trips_through_text_that_sorts_in_the_same_order) {
  std::mt19937_64 random(2);
  const auto draw = [&random] {
    return Version{static_cast<std::uint32_t>(random()), HybridTime{random()}, "sgp1-a"};
  };
  for (int i = 0; i < 1000; ++i) {
    const Version one = draw();
    const Version two = draw();
    EXPECT_EQ(Version::parse(one.to_text()).value(), one);
    EXPECT_EQ(one < two, one.to_text() < two.to_text());
  }
  const Version without_region{0, HybridTime::at(at(1h)), ""};
  EXPECT_EQ(Version::parse(without_region.to_text()).value(), without_region);
}

TEST(Version, rejects_malformed_version_text) {
  const std::string good = Version{1, HybridTime{2}, "r"}.to_text();
  EXPECT_TRUE(Version::parse(good));
  for (const std::string& text :
       {std::string(), std::string("1-2-r"), good.substr(1), good + " ",
        good + std::string(64, 'x'), "0000000G" + good.substr(8), "0000000A" + good.substr(8),
        "+0000001" + good.substr(8), good.substr(0, good.size() - 1) + "R"}) {
    EXPECT_FALSE(Version::parse(text)) << text;
  }
}

}  // namespace
}  // namespace godwit
