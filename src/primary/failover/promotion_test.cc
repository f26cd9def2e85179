// Tests when a primary is replaced, and which store takes over. Times are simulated.

#include "support/primary_fixture.h"

namespace godwit::primary {
namespace {

using namespace group;  // the fixture

class PromotionTest : public PrimaryReplicaTest {
 protected:
  PromotionTest() {
    check_interval_ = 30s;
    roles_["nyc3"].priority = 1;
    roles_["fra1"].priority = 2;
  }
  void set_copy_workers(std::size_t workers) {
    for (const char* const target : {"nyc3", "fra1"})
      ASSERT_TRUE(stores().set_workers(target, workers));
  }
  /// Loses the primary, and returns the primary after enough time for a failover.
  std::string successor() {
    outages_["sgp1"] = Outage::refuses;
    wait(40s);  // a quiet store is pinged every 30 seconds
    return group_->primary();
  }
  std::string hold() { return group_->status().failover_hold.value_or(FailoverHold()).why; }
};

TEST_F(PromotionTest, targets_are_behind_while_they_lack_too_long_a_period_of_writes) {
  open();
  set_copy_workers(0);
  ASSERT_TRUE(put("first", "1"));
  wait(2min);
  ASSERT_TRUE(put("second", "2"));
  EXPECT_EQ(successor(), "sgp1");
  EXPECT_THAT(hold(), HasSubstr("nyc3 is behind"));
  EXPECT_EQ(status("nyc3").writes_at_risk, 2U);
  outages_["sgp1"] = Outage::none;
  wait(10s);
  set_copy_workers(1);
  wait(10s);
  EXPECT_EQ(status("nyc3").writes_at_risk, 0U);
  EXPECT_EQ(successor(), "nyc3");
}

TEST_F(PromotionTest, the_time_since_the_last_write_does_not_count_as_lag) {
  open();
  set_copy_workers(0);
  ASSERT_TRUE(put("k", "1"));
  wait(2min);
  EXPECT_EQ(successor(), "nyc3");
}

TEST_F(PromotionTest, the_newest_cut_outranks_priority_and_is_the_recovery_point) {
  open();
  ASSERT_TRUE(put("first", "1"));
  wait(2s);
  ASSERT_TRUE(stores().set_workers("nyc3", 0));
  ASSERT_TRUE(put("second", "2"));
  wait(2s);
  ASSERT_TRUE(status("nyc3").last_cut);
  EXPECT_LT(status("nyc3").last_cut, status("fra1").last_cut);
  EXPECT_EQ(move({.kind = MoveKind::failover, .dry_run = true}).value().to, "fra1");
  const MoveReport plan = move({.kind = MoveKind::failover, .to = "nyc3", .dry_run = true}).value();
  EXPECT_EQ(plan.last_cut, status("fra1").last_cut);
  EXPECT_EQ(plan.backfilled, 1U);
}

TEST_F(PromotionTest, a_key_that_is_ahead_of_the_last_cut_is_at_risk) {
  names_ = {"sgp1", "nyc3"};
  open();
  outages_["nyc3"] = Outage::fails_bad;
  ASSERT_TRUE(put("bad", "1"));
  ASSERT_TRUE(put("later", "2"));
  wait(200ms);
  ASSERT_EQ(held("nyc3", "later"), "2");
  outages_["sgp1"] = Outage::refuses;
  EXPECT_THAT(keys_of(move({.kind = MoveKind::failover}).value()), ElementsAre("bad", "later"));
  EXPECT_EQ(get("later"), "not_found");
}

TEST_F(PromotionTest, only_an_operator_promotes_a_torn_store) {
  names_ = {"sgp1", "nyc3"};
  open();
  ASSERT_TRUE(put("old", "1"));
  wait(2s);
  outages_["nyc3"] = Outage::has_only_reserve;
  ASSERT_TRUE(put("new", "2"));
  ASSERT_TRUE(remove("old"));
  wait(20s);
  ASSERT_TRUE(status("nyc3").is_torn);
  EXPECT_EQ(successor(), "sgp1");
  EXPECT_THAT(hold(), HasSubstr("nyc3 is torn"));
  EXPECT_TRUE(move({.kind = MoveKind::failover}).value().is_torn);
}

TEST_F(PromotionTest, a_target_that_cannot_write_is_passed_over) {
  open();
  outages_["nyc3"] = Outage::fails_puts;
  const auto refused = move({.to = "nyc3"});
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message(), HasSubstr("'nyc3' cannot write"));
  EXPECT_EQ(successor(), "fra1");
}

TEST_F(PromotionTest, an_operator_can_promote_a_target_that_cannot_write) {
  open();
  outages_["nyc3"] = outages_["fra1"] = Outage::hangs_puts;
  EXPECT_EQ(successor(), "sgp1");
  EXPECT_THAT(hold(), HasSubstr("nyc3 cannot write"));
  const Context limited = context_.with_timeout(5s);
  const MoveOptions forced{.kind = MoveKind::failover, .to = "nyc3"};
  EXPECT_TRUE(run(group_->move_primary(limited, forced)));
}

TEST_F(PromotionTest, a_store_with_a_hole_gets_no_failback_and_is_not_called_complete) {
  names_ = {"sgp1", "nyc3"};
  mode_ = Mode::semi_sync;
  on_insufficient_acks_ = OnInsufficientAcks::degrade;
  options_.failover = {.cooldown = 1min, .failback = Failback::automatic};
  open();
  ASSERT_EQ(successor(), "nyc3");
  EXPECT_TRUE(group_->status().incidents.at(0).is_lossless);
  ASSERT_TRUE(put("bad", "1"));
  outages_["sgp1"] = Outage::denies_bad;
  wait(3min);
  EXPECT_THAT(group_->status().failback.value_or(PendingFailback()).obstacle, HasSubstr("refused"));
  outages_["nyc3"] = Outage::refuses;
  wait(1min);
  ASSERT_EQ(group_->primary(), "sgp1");
  EXPECT_FALSE(open_incident(group_->status().incidents, "nyc3")->is_lossless);
}

TEST_F(PromotionTest, a_target_with_room_is_preferred) {
  open();
  outages_["nyc3"] = Outage::is_full;
  EXPECT_EQ(successor(), "fra1");
}

TEST_F(PromotionTest, a_full_target_replaces_a_lost_primary_but_not_a_full_one) {
  mode_ = Mode::semi_sync;
  open();
  ASSERT_TRUE(put("k", "1"));
  for (const std::string& store : kStores) outages_[store] = Outage::is_full;
  ASSERT_FALSE(put("more", "1"));
  wait(1min);
  EXPECT_EQ(group_->primary(), "sgp1");
  EXPECT_EQ(successor(), "nyc3") << hold();
  EXPECT_FALSE(put("more", "1"));
  wait(1min);
  EXPECT_EQ(group_->status().primary_health, Health::degraded) << "the node stays ready";
  EXPECT_EQ(get("k"), "1");
  EXPECT_TRUE(remove("k"));
}

TEST_F(PromotionTest, a_target_with_room_replaces_a_primary_that_cannot_write_its_marker) {
  open();
  ASSERT_TRUE(put("k", "1"));
  outages_["sgp1"] = Outage::is_full;
  ASSERT_FALSE(put("more", "1"));
  wait(10s);
  EXPECT_EQ(group_->primary(), "nyc3");
}

TEST_F(PromotionTest, a_primary_that_fails_all_downloads_is_replaced) {
  open();
  ASSERT_TRUE(put("k", "1"));
  wait(1s);
  outages_["sgp1"] = Outage::fails_gets;
  EXPECT_EQ(get("k"), "unavailable");
  wait(3s);
  EXPECT_EQ(group_->primary(), "nyc3");
  EXPECT_EQ(get("k"), "1");
}

TEST_F(PromotionTest, a_download_that_hangs_at_the_primary_is_served_by_its_successor) {
  open();
  ASSERT_TRUE(put("k", "1"));
  wait(1s);
  outages_["sgp1"] = Outage::hangs_gets;
  const MonoTime begun = world_.mono_now();
  EXPECT_EQ(get("k"), "1");
  EXPECT_LT(world_.mono_now() - begun, 8s);
}

TEST_F(PromotionTest, a_throttled_primary_is_degraded_and_stays) {
  open();
  outages_["sgp1"] = Outage::throttles;
  wait(1min);
  EXPECT_EQ(group_->primary(), "sgp1");
  EXPECT_EQ(group_->status().primary_health, Health::degraded);
}

TEST_F(PromotionTest, a_single_throttled_download_is_reported) {
  open();
  ASSERT_TRUE(put("k", "1"));
  wait(1s);
  outages_["sgp1"] = Outage::throttles;
  EXPECT_EQ(get("k"), "throttled");
  outages_["sgp1"] = Outage::none;
  wait(7s);
  EXPECT_THAT(group_->status().background_failures,
              ElementsAre(testing::Field(&BackgroundFailure::error, HasSubstr("throttled"))));
  wait(7s);
  EXPECT_THAT(group_->status().background_failures, IsEmpty());
}

TEST_F(PromotionTest, the_status_says_why_an_unhealthy_primary_stays) {
  open();
  scribble("sgp1", ".godwit/group", R"({"group": "other", "target": "sgp1"})");
  wait(2min);
  EXPECT_EQ(group_->status().primary_health, Health::unhealthy);
  EXPECT_THAT(hold(), HasSubstr("still responds to probes"));
}

TEST_F(PromotionTest, a_target_is_removed_only_when_its_replacement_could_take_over) {
  mode_ = Mode::semi_sync;
  names_ = {"sgp1", "nyc3"};
  open();
  ASSERT_TRUE(put("k", "1"));
  ASSERT_TRUE(run(group_->add_target(context_, store_of("fra1"), {.limits = {.workers = 0}})));
  const Result<void> refused = run(group_->remove_target(context_, "nyc3"));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code(), Code::precondition_failed);
  EXPECT_EQ(status("nyc3").standing, Standing::in_sync);
  EXPECT_FALSE(status("nyc3").is_leaving);
  set_copy_workers(1);
  EXPECT_TRUE(run(group_->remove_target(context_, "nyc3")));
  EXPECT_EQ(successor(), "fra1");
  EXPECT_EQ(get("k"), "1");
}

}  // namespace
}  // namespace godwit::primary
