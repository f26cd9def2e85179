// Tests that the settings of a target reach the core through the public API.
#include "library/map_store_test.h"
#include "support/store_fixture.h"

namespace godwit {
namespace {

// Elements: A10 A13 A17
TEST_F(StoreTest, a_sync_write_gives_up_on_a_failing_target_after_its_timeout) {
  const auto own = std::make_shared<MapStore>("own");
  config_.targets[0] = {.name = "a", .region = "there", .sync_timeout = 200ms, .store = own};
  config_.call_timeout = 0s;
  open();
  own->throws = true;
  const auto put = store_->put("k", "1", {.mode = Mode::sync});
  ASSERT_FALSE(put);
  EXPECT_EQ(put.error().reason(), Reason::insufficient_acks);
  EXPECT_EQ(put.error().outcome(), Outcome::applied);
  EXPECT_TRUE(eventually([&] {
    const auto events = store_->events().value();
    // A failed append makes the target unhealthy before a failed check can degrade it.
    return std::ranges::any_of(events, [](const Event& event) {
      return event.type == EventType::target_degraded || event.type == EventType::target_unhealthy;
    });
  }));
  EXPECT_NE(status("a").health, Health::healthy);
}

// Elements: A11 A12 C14
TEST_F(StoreTest, retries_follow_the_delay_and_end_in_a_dead_letter) {
  config_.targets.push_back({.name = "once", .region = "far"});
  for (ReplicaTarget& target : config_.targets) {
    target = {.name = target.name,
              .region = target.region,
              .max_retry_attempts = target.name == "once" ? 1U : 2U,
              .retry_delay = target.name == "a" ? Duration(10ms) : Duration(1h),
              .max_retry_delay = 1h,
              .store = std::make_shared<MapStore>(target.name)};
  }
  open();
  ASSERT_TRUE(store_->put(MapStore::kFailingKey, "1"));
  ASSERT_TRUE(eventually([&] { return !review("a").empty() && !review("once").empty(); }));
  EXPECT_TRUE(review("b").empty());
}

// Elements: A19
TEST_F(StoreTest, a_new_target_is_syncing_until_it_has_every_object) {
  open();
  ASSERT_TRUE(store_->put("k", std::string(kMiB, 'x')));
  const std::string url = "file://" + path("c");
  ASSERT_TRUE(store_->add_target({.name = "c", .url = url, .region = "r", .bandwidth = "1KiB"}));
  ASSERT_TRUE(store_->add_target({.name = "d", .url = url + "2", .region = "r"}));
  EXPECT_TRUE(eventually([&] { return status("d").state == State::active; }));
  EXPECT_TRUE(eventually([&] { return status("c").state == State::syncing; })) << diagnostics();
}

// Elements: A27
TEST_F(StoreTest, under_primary_wins_a_newer_external_write_at_the_former_primary_loses) {
  config_.conflict_resolution = ConflictPolicy::primary_wins;
  config_.detection.others_write = true;
  open();
  ASSERT_TRUE(store_->move_primary({.to = "b"}));
  ASSERT_TRUE(eventually([&] { return settled(); })) << diagnostics();
  ASSERT_TRUE(store_->pause("p"));
  ASSERT_TRUE(store_->put("k", "ours"));
  std::ofstream(path("p/k")) << "theirs";
  fs::last_write_time(path("p/k"), fs::file_time_type::clock::now() + 1s);
  resume("p");
  ASSERT_TRUE(eventually([&] { return !review().empty(); })) << diagnostics();
  EXPECT_EQ(get("k"), "ours");
}

}  // namespace
}  // namespace godwit
