#include "support/primary_fixture.h"
#include "world/window.h"

namespace godwit::primary {
namespace {

using namespace group;  // the fixture

TEST_F(PrimaryReplicaTest, the_primary_accepts_writes_and_replicates_to_the_targets) {
  open();
  const auto receipt = put("k", "1");
  ASSERT_TRUE(receipt);
  EXPECT_EQ(receipt->version.region, "sgp1");
  EXPECT_EQ(receipt->targets.size(), 2U);
  wait(1s);
  for (const std::string& store : kStores) EXPECT_EQ(get("k", {.from = store}), "1");
  EXPECT_EQ(group_->status().primary, "sgp1");
  EXPECT_EQ(group_->status().epoch, 1U);
}

TEST_F(PrimaryReplicaTest, no_read_is_older_than_what_was_acknowledged) {
  open();
  for (int i = 0; i < 50; ++i) {
    const std::string text = std::to_string(i);
    ASSERT_TRUE(put("k", text));
    for (const auto preference :
         {ReadPreference::secondary, ReadPreference::nearest, ReadPreference::any}) {
      ASSERT_EQ(get("k", {.preference = preference, .region = "fra1"}), text);
    }
  }
  ASSERT_TRUE(remove("k"));
  EXPECT_EQ(get("k", {.preference = ReadPreference::secondary}), "not_found");
}

TEST_F(PrimaryReplicaTest, a_switchover_loses_nothing_and_survives_a_restart) {
  open();
  ASSERT_TRUE(put("k", "1"));
  const auto report = move({.to = "nyc3"});
  ASSERT_TRUE(report) << report.error().to_string();
  EXPECT_THAT(report->at_risk, IsEmpty());
  EXPECT_EQ(get("k"), "1");
  EXPECT_EQ(put("k", "2")->version.region, "nyc3");
  reopen();
  EXPECT_EQ(group_->status().primary, "nyc3");
  EXPECT_EQ(group_->status().epoch, 2U);
  EXPECT_EQ(get("k"), "2");
}

TEST_F(PrimaryReplicaTest, a_write_that_arrives_during_a_switchover_waits_for_the_new_primary) {
  open();
  outages_["sgp1"] = Outage::is_slow;
  const MoveOptions options{.to = "nyc3"};
  Result<Receipt> early;
  Result<MoveReport> moved;
  TaskGroup tasks(world_.executor());
  tasks.spawn(store_result(write("early", "1", {}), early));
  wait(50ms);
  tasks.spawn(store_result(group_->move_primary(context_, options), moved));
  wait(50ms);
  EXPECT_EQ(tasks.running(), 2U) << "the switchover waits for the write in flight";
  const Result<Receipt> late = put("late", "1");
  ASSERT_TRUE(world_.run(tasks.join()));
  ASSERT_TRUE(early && moved && late);
  EXPECT_EQ(early->version.region, "sgp1");
  EXPECT_EQ(late->version.region, "nyc3");
}

TEST_F(PrimaryReplicaTest, a_read_that_outlasts_a_switchover_does_not_fetch_from_its_own_store) {
  open();
  // This takeover never runs, so it stays at the first instant after a switchover to nyc3.
  PrimaryRole role(world_, *coordinator_, {.group = "g", .stores = {"nyc3"}});
  ASSERT_TRUE(role.learn({.epoch = 2, .primary = "nyc3"}));
  FailureDetector detector(world_, options_.failover, role.availability());
  const LocalNode node{world_,   stores(),          role,
                       detector, options_.failover, options_.offer_to_region};
  const auto lease = make_single_node_lease(node);
  Takeover takeover(world_, stores().replicas(), role, *lease);
  EXPECT_TRUE(run(takeover.ensure_key(context_, *stores().replicas().find("sgp1").value(), "k")));
}

TEST_F(PrimaryReplicaTest, a_call_in_flight_can_pair_a_removed_store_with_a_new_store) {
  open();
  ReplicaSet& replicas = stores().replicas();
  const Member& removed = *replicas.find("nyc3").value();
  ASSERT_TRUE(run(group_->remove_target(context_, "nyc3")));
  ASSERT_TRUE(run(group_->add_target(context_, store_of("ams3"), {})));
  Follower& follower = replicas.follower(removed, *replicas.peer("ams3"));
  EXPECT_FALSE(run(follower.replicate_key(context_, "k"))) << "the follower is retired";
}

TEST_F(PrimaryReplicaTest, a_switchover_to_a_store_that_does_not_catch_up_changes_nothing) {
  open();
  outages_["nyc3"] = Outage::fails_bad;
  ASSERT_TRUE(put("bad", "1"));
  const auto refused = move({.to = "nyc3", .patience = 1s});
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message(), HasSubstr("nothing was changed"));
  EXPECT_EQ(group_->primary(), "sgp1");
  EXPECT_TRUE(put("k", "2"));
}

TEST_F(PrimaryReplicaTest, a_lost_primary_is_replaced_and_writes_wait_for_the_next_one) {
  for (const Outage outage : {Outage::refuses, Outage::hangs}) {
    options_.failover.cooldown = 0s;
    open();
    const std::string primary = group_->primary();
    ASSERT_TRUE(put("k", "1"));
    wait(1s);
    outages_[primary] = outage;
    const MonoTime lost = world_.mono_now();
    const auto written = put("k", "2");
    ASSERT_TRUE(written) << written.error().to_string();
    EXPECT_LT(world_.mono_now() - lost, outage == Outage::refuses ? 2500ms : 8s);
    EXPECT_NE(written->version.region, primary);
    EXPECT_EQ(get("k"), "2");
    EXPECT_EQ(group_->metrics().failovers, 1U);
    outages_[primary] = Outage::none;
    wait(kStalledRequestTimeout + 10s);
    EXPECT_EQ(get("k", {.from = primary}), "2") << "the old primary replicates like any target";
    ASSERT_TRUE(run(group_->close()));
    group_.reset();
  }
}

TEST_F(PrimaryReplicaTest, a_target_receives_writes_during_the_scan_of_its_existing_objects) {
  names_ = {"sgp1", "nyc3"};
  for (const char* const key : {"old1", "old2", "slow"}) scribble("nyc3", key, "1");
  outages_["nyc3"] = Outage::stalls_slow;
  open();
  const std::string bucket = "docs/";
  const WriteParams options;
  ASSERT_TRUE(run(group_->apply(context_, bucket, replica::CreateBucket(), options)));
  ASSERT_TRUE(put("new", "1"));
  ASSERT_TRUE(put("old1", "2"));
  ASSERT_TRUE(put("old2", "2"));
  ASSERT_TRUE(remove("old2"));
  wait(5s);
  EXPECT_EQ(held("nyc3", "new") + held("nyc3", "old1") + held("nyc3", "old2"), "12-");
  EXPECT_FALSE(status("nyc3").caught_up);
  wait(1min);
  EXPECT_TRUE(status("nyc3").caught_up);
  EXPECT_EQ(held("nyc3", "new") + held("nyc3", "old1") + held("nyc3", "old2"), "12-");
}

TEST_F(PrimaryReplicaTest, a_failover_lists_writes_at_risk_and_later_sets_them_aside) {
  options_.failover.automatic = false;
  open();
  ASSERT_TRUE(put("everywhere", "1"));
  ASSERT_TRUE(put("removed later", "1"));
  wait(1s);
  outages_["nyc3"] = Outage::refuses;
  outages_["fra1"] = Outage::refuses;
  for (const char* key : {"lost", "written later", "removed later"}) ASSERT_TRUE(put(key, "2"));
  only_fails("sgp1");
  const auto plan = move({.kind = MoveKind::failover, .to = "nyc3", .dry_run = true});
  ASSERT_TRUE(plan) << plan.error().to_string();
  EXPECT_EQ(group_->primary(), "sgp1");
  const auto report = move({.kind = MoveKind::failover, .to = "nyc3"});
  ASSERT_TRUE(report) << report.error().to_string();
  for (const MoveReport& each : {*plan, *report}) {
    EXPECT_THAT(keys_of(each), ElementsAre("lost", "removed later", "written later"));
  }
  EXPECT_EQ(get("everywhere"), "1");
  EXPECT_EQ(get("lost"), "not_found");
  ASSERT_TRUE(put("written later", "3"));
  ASSERT_TRUE(remove("removed later"));
  only_fails("");
  wait(10s);
  EXPECT_EQ(get("lost"), "not_found");
  EXPECT_EQ(get("written later"), "3");
  EXPECT_EQ(get("removed later"), "not_found");
  EXPECT_TRUE(has_happened(EventType::conflict_detected)) << "the loser is kept";
  EXPECT_EQ(group_->metrics().conflicts_detected, 2U) << "no client has changed 'lost'";
  EXPECT_EQ(group_->status().set_aside, 3U);
  for (const ReviewItem& item : review())
    EXPECT_EQ(resolve(item.id, ReviewAction::restore).has_value(), item.key == "lost") << item.key;
  EXPECT_EQ(get("lost"), "2");
}

TEST_F(PrimaryReplicaTest, an_async_write_in_a_semi_sync_group_is_at_risk_and_needs_review) {
  mode_ = Mode::semi_sync;
  options_.failover.automatic = false;
  open();
  outages_["nyc3"] = Outage::refuses;
  outages_["fra1"] = Outage::refuses;
  ASSERT_TRUE(put("k", "1", {.mode = Mode::async}));
  only_fails("sgp1");
  const auto report = move({.kind = MoveKind::failover, .to = "nyc3"});
  ASSERT_TRUE(report) << report.error().to_string();
  EXPECT_THAT(keys_of(*report), ElementsAre("k"));
  ASSERT_TRUE(put("k", "2"));
  wait(5s);
  only_fails("");
  wait(20s);
  EXPECT_EQ(group_->status().set_aside, 1U);
}

TEST_F(PrimaryReplicaTest, a_failover_counts_a_large_backlog_instead_of_checking_each_key) {
  constexpr std::size_t kBacklog = 5001;
  names_ = {"sgp1", "nyc3"};
  options_.failover.automatic = false;
  open();
  outages_["nyc3"] = Outage::hangs;
  Window window(world_, 256);
  const auto write_key = [this](std::size_t i) -> Task<void> {
    GODWIT_CO_CHECK(co_await write(std::to_string(i), "1", {}));
    co_return Result<void>();
  };
  ASSERT_TRUE(run(window.for_each(kBacklog, write_key)));
  only_fails("sgp1");
  const auto report = move({.kind = MoveKind::failover, .to = "nyc3"});
  ASSERT_TRUE(report) << report.error().to_string();
  EXPECT_THAT(report->at_risk, IsEmpty());
  EXPECT_FALSE(report->exact);
  EXPECT_GE(report->lacking, kBacklog);
}

TEST_F(PrimaryReplicaTest, the_new_primary_backfills_from_another_target) {
  options_.failover.automatic = false;
  open();
  outages_["nyc3"] = Outage::refuses;
  ASSERT_TRUE(put("k", "1"));
  wait(1s);
  only_fails("sgp1");
  const auto report = move({.kind = MoveKind::failover, .to = "nyc3"});
  ASSERT_TRUE(report) << report.error().to_string();
  EXPECT_THAT(report->at_risk, IsEmpty());
  EXPECT_EQ(get("k"), "1");
}

TEST_F(PrimaryReplicaTest, overwriting_a_version_that_the_new_primary_lacks_is_no_conflict) {
  options_.failover.automatic = false;
  open();
  outages_["nyc3"] = Outage::fails_bad;
  ASSERT_TRUE(put("bad", "1"));
  wait(1s);
  outages_["sgp1"] = Outage::refuses;
  ASSERT_TRUE(move({.kind = MoveKind::failover, .to = "nyc3"}));
  wait(5s);
  ASSERT_EQ(held("bad"), "1|-|1");
  outages_["nyc3"] = Outage::none;
  ASSERT_TRUE(put("bad", "2"));
  only_fails("");
  wait(15s);
  EXPECT_EQ(held("bad"), "2|2|2");
  EXPECT_THAT(review(), IsEmpty());
}

TEST_F(PrimaryReplicaTest, the_most_current_target_becomes_primary_unless_it_is_a_read_replica) {
  roles_ = {{"nyc3", {.priority = 2}}, {"fra1", {.priority = 1}}};
  open();
  EXPECT_EQ(move({.dry_run = true})->to, "fra1");
  outages_["fra1"] = Outage::refuses;
  ASSERT_TRUE(put("k", "1"));
  wait(100ms);
  EXPECT_EQ(move({.dry_run = true})->to, "nyc3");
  only_fails("");
  roles_["nyc3"].is_read_replica = true;
  reopen();
  EXPECT_EQ(move({.dry_run = true})->to, "fra1");
  EXPECT_EQ(move({.to = "nyc3"}).error().message(), "'nyc3' is a read replica");
}

TEST_F(PrimaryReplicaTest, no_failover_happens_when_all_stores_are_unreachable) {
  open();
  for (const std::string& store : kStores) outages_[store] = Outage::refuses;
  wait(10s);
  EXPECT_EQ(group_->primary(), "sgp1");
  ASSERT_TRUE(group_->status().failover_hold);
  EXPECT_EQ(group_->status().failover_hold->why, "no target is reachable either");
  EXPECT_FALSE(put("k", "1")) << "the write does not wait for a failover that is blocked";
  only_fails("");
  wait(3s);
  EXPECT_TRUE(put("k", "1"));
  EXPECT_FALSE(group_->status().failover_hold);
}

TEST_F(PrimaryReplicaTest, a_failover_hold_of_the_previous_epoch_does_not_stop_a_retry) {
  open();
  for (const std::string& store : kStores) outages_[store] = Outage::refuses;
  wait(10s);
  ASSERT_TRUE(group_->status().failover_hold);
  only_fails("nyc3");
  // The put fails at the new primary while the status still says that no failover is possible.
  GroupState next = group_->role().state();
  next.promote("nyc3", MoveKind::switchover);
  ASSERT_TRUE(group_->role().learn(next));
  const auto written = put("k", "1");
  ASSERT_TRUE(written) << written.error().to_string();
  EXPECT_EQ(group_->status().epoch, 3U);
}

TEST_F(PrimaryReplicaTest, a_second_failover_waits_for_the_cooldown_or_an_operator) {
  options_.failover.cooldown = 5min;
  open();
  outages_["sgp1"] = Outage::refuses;
  wait(5s);
  const std::string second = group_->primary();
  EXPECT_NE(second, "sgp1");
  only_fails(second);
  wait(10s);
  EXPECT_EQ(group_->primary(), second);
  ASSERT_TRUE(group_->status().failover_hold);
  EXPECT_THAT(group_->status().failover_hold->why, HasSubstr("the last failover was at"));
  ASSERT_TRUE(run(group_->pause_failover(context_, true)));
  wait(5min);
  EXPECT_EQ(group_->primary(), second);
  ASSERT_TRUE(run(group_->pause_failover(context_, false)));
  wait(5s);
  EXPECT_NE(group_->primary(), second);
}

TEST_F(PrimaryReplicaTest, a_stall_shorter_than_the_detection_window_causes_no_failover) {
  open();
  only_fails("sgp1");
  wait(1s);
  only_fails("");
  wait(10s);
  EXPECT_EQ(group_->status().epoch, 1U);
}

TEST_F(PrimaryReplicaTest, failovers_have_a_daily_limit_and_can_be_turned_off) {
  options_.failover = {.automatic = false, .cooldown = 1s, .max_per_day = 1};
  open();
  only_fails("sgp1");
  wait(10s);
  EXPECT_THAT(group_->status().failover_hold->why, HasSubstr("is off"));
  options_.failover.automatic = true;
  reopen();
  wait(10s);
  EXPECT_TRUE(group_->status().last_failover);
  only_fails(group_->primary());
  wait(20s);
  EXPECT_EQ(group_->status().epoch, 2U);
  EXPECT_THAT(group_->status().failover_hold->why, HasSubstr("1 failovers today"));
}

TEST_F(PrimaryReplicaTest, a_switchover_to_an_unreachable_store_is_rejected) {
  open();
  only_fails("nyc3");
  EXPECT_EQ(move({.to = "nyc3"}).error().message(), "'nyc3' is unreachable");
}

TEST_F(PrimaryReplicaTest, a_rolled_back_primary_rolls_no_target_back) {
  detection_ = {.others_write = true, .propagate_deletes = true};
  open();
  ASSERT_TRUE(put("k", "old"));
  wait(3s);
  const std::string marker = held("sgp1", ".godwit/group");
  for (const char* key : {"k", "later"}) ASSERT_TRUE(put(key, "new"));
  wait(10s);
  scribble("sgp1", ".godwit/group", marker);
  scribble("sgp1", "k", "old");
  erase("sgp1", "later");
  EXPECT_EQ(get("later"), "new");
  wait(10s);
  EXPECT_EQ(held("k") + held("later"), "new|new|newnew|new|new");
}

TEST_F(PrimaryReplicaTest, a_second_process_is_refused_while_the_first_one_lives) {
  open();
  ASSERT_TRUE(put("k", "1"));
  const auto second = open_stores("/second");
  ASSERT_FALSE(second);
  EXPECT_THAT(second.error().message(), HasSubstr("served by another node"));
  is_primary_hidden_ = true;
  EXPECT_FALSE(open_stores("/third")) << "the process checked only the targets";
  is_primary_hidden_ = false;
  wait(1min);
  ASSERT_TRUE(put("k", "2"));
  ASSERT_TRUE(run(group_->close()));
  open("/second");
  EXPECT_EQ(get("k"), "2");
}

TEST_F(PrimaryReplicaTest, an_object_corrupted_at_a_target_is_repaired_and_not_replicated) {
  open();
  ASSERT_TRUE(put("k", "good"));
  wait(3s);
  scribble("nyc3", "k", "bad");
  EXPECT_EQ(get("k", {.from = "nyc3"}), "good");
  wait(3s);
  for (const std::string& store : kStores) EXPECT_EQ(get("k", {.from = store}), "good");
  EXPECT_EQ(review({.store = "nyc3"}).size(), 1U);
}

TEST_F(PrimaryReplicaTest, a_target_that_was_filled_from_an_old_backup_rolls_nothing_back) {
  scribble("sgp1", "k", "new");
  wait(1min);
  scribble("nyc3", "k", "old");
  open();
  for (const std::string& store : kStores) EXPECT_EQ(get("k", {.from = store}), "new");
}

TEST_F(PrimaryReplicaTest, no_read_is_stale_when_the_data_dir_that_knew_of_a_failover_is_lost) {
  open();
  ASSERT_TRUE(put("a", "old"));
  wait(3s);
  only_fails("sgp1");
  for (const char* key : {"a", "b"}) ASSERT_TRUE(put(key, "new"));
  ASSERT_TRUE(run(group_->close()));
  ASSERT_TRUE(run(coordinator_->close()));
  coordinator_ = run(LocalCoordinator::open(context_, "/new-coordinator")).value();
  outages_ = {{"sgp1", Outage::none}, {"nyc3", Outage::is_slow}, {"fra1", Outage::is_slow}};
  settling_ = 0s;
  open("/new");
  EXPECT_EQ(get("a"), "new");
  EXPECT_THAT(list(), testing::AnyOf("ab", "unavailable"));
  wait(10s);
  EXPECT_EQ(list(), "ab");
}

TEST_F(PrimaryReplicaTest, listings_are_never_incomplete_while_an_emptied_primary_is_refilled) {
  options_.failover.automatic = false;
  open();
  for (const char* key : {"a", "b"}) ASSERT_TRUE(put(key, "1"));
  wait(3s);
  // Take the targets down, so that the objects deleted from the primary below cannot be restored.
  outages_["nyc3"] = outages_["fra1"] = Outage::refuses;
  const auto primary = registry_.open(world_, {.scheme = "memory", .name = "sgp1"}).value();
  for (const char* key : {".godwit/group", "a"})
    ASSERT_TRUE(run(remove_one(context_, *primary, key)));
  wait(3s);
  EXPECT_EQ(list(), "ab");
  only_fails("");
  wait(10s);
  EXPECT_EQ(list(), "ab");
}

TEST_F(PrimaryReplicaTest, synchronous_writes_wait_for_their_targets) {
  mode_ = Mode::sync;
  open();
  const auto receipt = put("k", "1");
  ASSERT_TRUE(receipt);
  for (const TargetAck& target : receipt->targets) EXPECT_EQ(target.ack, Ack::acknowledged);
  outages_["fra1"] = Outage::refuses;
  const auto late = put("k", "2");
  ASSERT_FALSE(late);
  EXPECT_EQ(late.error().outcome(), Outcome::applied);
  EXPECT_EQ(get("k"), "unavailable") << "the write is not committed";
  only_fails("");
  EXPECT_EQ(get("k"), "2");
}

}  // namespace
}  // namespace godwit::primary
