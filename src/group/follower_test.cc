#include "group/follower.h"

#include "support/distant_store.h"
#include "support/group_fixture.h"

namespace godwit::group {
namespace {

constexpr Bytes kPart = 8;

class FollowerTest : public GroupFixture {
 protected:
  void SetUp() override {
    options_.part_size = kPart;
    options_.max_kept_bytes = options_.max_spooled_bytes = 0;  // the targets must download
    open({"sgp1", "nyc3"});
  }
  std::unique_ptr<Store> store_of(const std::string& region) override {
    return std::make_unique<test::DistantStore>(GroupFixture::store_of(region), link_);
  }

  test::Link link_{.prefix = "large"};
};

TEST_F(FollowerTest, a_large_object_on_a_slow_link_does_not_block_small_objects) {
  link_.latency = 42s;
  constexpr std::size_t kParts = 80;  // four are copied concurrently
  constexpr std::size_t kObjects = 20;
  for (std::size_t i = 0; i < kObjects; ++i) {
    put("sgp1", "large" + std::to_string(i), std::string(kParts * kPart, 'a'));
  }
  wait(1min);
  put("sgp1", "small", "1");
  wait(1s);
  EXPECT_EQ(get("small", {.from = "nyc3"}), "1");
  EXPECT_FALSE(status("nyc3").caught_up);
  EXPECT_EQ(std::chrono::floor<std::chrono::seconds>(status("nyc3").lag), 61s);
  wait(1h);
  EXPECT_TRUE(status("nyc3").caught_up);
  EXPECT_EQ(status("nyc3").lag, 0s);
  // Each copy times out once or twice, and a timeout wastes only the parts in flight.
  EXPECT_LE(link_.gets, kObjects * (kParts + 16));
}

TEST_F(FollowerTest, an_interrupted_copy_resumes_at_its_offset) {
  link_.max_gets = 7;
  const std::string body =
      "a body that goes in ten parts of eight bytes each, whatever happens on its way.";
  put("sgp1", "large", body);
  wait(1min);
  EXPECT_EQ(link_.gets, 7);
  close();
  open({"sgp1", "nyc3"});
  link_.max_gets = 10'000;
  wait(2min);
  link_.gets = 0;
  EXPECT_EQ(get("large", {.from = "nyc3"}), body);
  EXPECT_TRUE(status("nyc3").caught_up);
}

TEST_F(FollowerTest, lag_is_the_age_of_the_oldest_missing_write) {
  put("sgp1", "a", "1");
  wait(100s);
  link_.latency = 10s;
  put("sgp1", "large", "a body of two parts");
  wait(2s);
  EXPECT_EQ(std::chrono::floor<std::chrono::seconds>(status("nyc3").lag), 2s);
  // Compute the replication lag again, from the status that the store sgp1 reports to other nodes.
  const auto& missing = member("sgp1").replica->self().missing;
  ASSERT_TRUE(missing.contains(member("nyc3").replica->self().id));
  const HybridTime since{missing.begin()->second};
  EXPECT_EQ(std::chrono::floor<std::chrono::seconds>(world_.wall_now() - since.wall()), 2s);
}

}  // namespace
}  // namespace godwit::group
