// Tests the targets of a group with a primary: acks, reads, dead letters and conflicts.
#include "repair/jobs.h"
#include "support/primary_fixture.h"

namespace godwit::repair {
namespace {

using namespace std::chrono_literals;
using group::Outage;
using group::PrimaryReplicaTest;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class Targets : public PrimaryReplicaTest {
 protected:
  std::string reader(const ReadOptions& options) {
    return run(group_->head(context_, "k", options)).value().from;
  }
  /// Creates a conflict: the old primary returns with an unreplicated write of `k`, and the new
  /// primary has also written `k`.
  void write_at_two_primaries() {
    open();
    set_paused("nyc3", true);
    set_paused("fra1", true);
    ASSERT_TRUE(put("k", "of sgp1"));
    only_fails("sgp1");
    set_paused("nyc3", false);
    set_paused("fra1", false);
    wait(5s);
    ASSERT_TRUE(put("k", "of fra1"));
    only_fails("");
    wait(15s);
  }
};

TEST_F(Targets, a_sync_write_reports_its_acks_and_is_kept_if_acks_are_missing) {
  mode_ = Mode::sync;
  open();
  set_paused("fra1", true);
  const Receipt receipt = put("k", "1").value();
  EXPECT_EQ(receipt.targets.at(0).ack, Ack::acknowledged);
  EXPECT_EQ(receipt.targets.at(1).ack, Ack::excluded);
  only_fails("nyc3");
  const Error error = put("k", "2").error();
  EXPECT_THAT(error.message(), HasSubstr("1 of 2 stores"));
  EXPECT_EQ(error.outcome(), Outcome::applied);
  EXPECT_TRUE(has_happened(EventType::insufficient_acks));
  only_fails("");
  wait(5s);
  EXPECT_EQ(held("k"), "2|2|-");
}

TEST_F(Targets, a_write_without_enough_acks_succeeds_where_the_group_may_degrade) {
  mode_ = Mode::sync;
  on_insufficient_acks_ = OnInsufficientAcks::degrade;
  open();
  only_fails("nyc3");
  EXPECT_EQ(put("k", "1")->targets.at(0).ack, Ack::pending);
  EXPECT_EQ(group_->metrics().writes_degraded, 1U);
}

TEST_F(Targets, a_degradable_write_does_not_wait_for_targets_known_to_be_down) {
  mode_ = Mode::sync;
  on_insufficient_acks_ = OnInsufficientAcks::degrade;
  open();
  outages_["nyc3"] = Outage::hangs;
  wait(20s);
  const MonoTime begun = world_.mono_now();
  EXPECT_TRUE(put("k", "1"));
  EXPECT_LT(world_.mono_now() - begun, 1s);
  EXPECT_EQ(held("k"), "1|-|1");
}

TEST_F(Targets, semi_sync_continues_during_a_target_outage_and_the_target_catches_up) {
  mode_ = Mode::semi_sync;
  open();
  only_fails("nyc3");
  ASSERT_TRUE(put("k", "1"));
  EXPECT_EQ(held("k"), "1|-|1");
  wait(1min);
  only_fails("");
  wait(5s);
  EXPECT_EQ(held("k"), "1|1|1");
}

TEST_F(Targets, a_sync_write_tries_targets_of_unknown_health_and_succeeds_without_targets) {
  mode_ = Mode::sync;
  settling_ = 0s;
  open();
  ASSERT_TRUE(put("k", "1"));
  EXPECT_EQ(held("k"), "1|1|1");
  for (const char* target : {"nyc3", "fra1"})
    ASSERT_TRUE(run(group_->remove_target(context_, target)));
  EXPECT_THAT(put("k", "2")->targets, IsEmpty());
}

TEST_F(Targets, the_lag_of_a_backlog_is_the_same_after_a_restart) {
  open();
  only_fails("nyc3");
  ASSERT_TRUE(put("first", "1"));
  wait(10min);
  ASSERT_TRUE(put("second", "1"));
  reopen();
  EXPECT_GE(status("nyc3").lag, 10min);
  EXPECT_EQ(status("nyc3").tasks, 2U);
}

TEST_F(Targets, a_lagging_target_serves_reads_again_after_catching_up) {
  open();
  ASSERT_TRUE(put("k", "1"));
  outages_["nyc3"] = Outage::fails_bad;
  ASSERT_TRUE(put("bad", "1"));
  wait(6s);
  const ReadOptions there{.preference = ReadPreference::nearest, .region = "nyc3"};
  EXPECT_NE(reader(there), "nyc3");
  only_fails("");
  wait(10s);
  EXPECT_EQ(reader(there), "nyc3");
}

TEST_F(Targets, a_write_counts_once_however_often_it_was_tried) {
  open();
  EXPECT_FALSE(group_->metrics().targets.at(0).has_data);
  outages_["nyc3"] = Outage::fails_bad;
  ASSERT_TRUE(put("bad", "1"));
  wait(1500ms);
  only_fails("");
  wait(5s);
  const TargetMetrics nyc3 = group_->metrics().targets.at(0);
  EXPECT_EQ(nyc3.replicated, 1U);
  EXPECT_EQ(nyc3.success_rate_percent, 100);
  EXPECT_GE(nyc3.attempts, 3U);
  EXPECT_GE(nyc3.replication_time.mean(), 1500ms);
}

TEST_F(Targets, a_target_claimed_by_another_group_is_left_alone) {
  open();
  scribble("nyc3", ".godwit/group", R"({"group": "other", "target": "nyc3"})");
  wait(3s);
  ASSERT_TRUE(put("k", "1"));
  wait(3s);
  EXPECT_EQ(held("k"), "1|-|1");
  EXPECT_EQ(status("nyc3").state, State::failed);
  EXPECT_EQ(status("nyc3").dead_letters, 0U);
  EXPECT_TRUE(has_happened(EventType::taken_over));
}

TEST_F(Targets, the_loser_under_the_longest_key_is_kept_too) {
  open();
  const std::string key(kLongestKey, 'x');
  scribble("nyc3", key, "theirs");
  ASSERT_TRUE(put(key, "ours"));
  wait(2s);
  ASSERT_EQ(review().at(0).key, key);
  ASSERT_TRUE(resolve(review().at(0).id, ReviewAction::restore));
  EXPECT_EQ(get(key), "theirs");
}

TEST_F(Targets, write_events_do_not_evict_other_events_and_history_is_bounded) {
  Events events(world_);
  events.emit({.type = EventType::primary_moved});
  for (int i = 0; i < 5000; ++i) events.emit({.type = EventType::write_replicated, .key = "k"});
  EXPECT_EQ(events.recent().size(), Events::kMaxEvents + 1);
  EXPECT_EQ(events.recent().front().type, EventType::primary_moved);
}

TEST_F(Targets, a_read_replica_does_not_count_for_semi_sync) {
  mode_ = Mode::semi_sync;
  roles_["fra1"].is_read_replica = true;
  open();
  only_fails("nyc3");
  EXPECT_FALSE(put("k", "1"));
  EXPECT_EQ(run(group_->remove_target(context_, "nyc3")).error().code(), Code::invalid_argument);
}

TEST_F(Targets, a_sync_write_uses_each_targets_own_timeout) {
  roles_["nyc3"].sync_timeout = 2s;
  open();
  outages_["nyc3"] = Outage::hangs;
  const MonoTime begun = world_.mono_now();
  EXPECT_EQ(put("k", "1", {.mode = Mode::sync}).error().outcome(), Outcome::applied);
  EXPECT_EQ((world_.mono_now() - begun) / 1s, 2);
}

TEST_F(Targets, an_urgent_write_overtakes_the_queue) {
  roles_["nyc3"].limits.workers = 1;
  open();
  outages_["nyc3"] = Outage::is_slow;
  for (int i = 0; i < 50; ++i) ASSERT_TRUE(put("k" + std::to_string(i), "1"));
  ASSERT_TRUE(put("normal", "1"));
  ASSERT_TRUE(put("urgent", "1", {.priority = Priority::urgent}));
  wait(1s);
  EXPECT_EQ(held("nyc3", "normal") + held("nyc3", "urgent"), "-1");
  EXPECT_EQ(status("nyc3").active, 1U);
  ASSERT_TRUE(stores().set_workers("nyc3", 10));
  wait(10ms);
  EXPECT_EQ(status("nyc3").active, 10U);
}

TEST_F(Targets, secondaries_take_turns_and_secondary_only_never_asks_the_primary) {
  open();
  ASSERT_TRUE(put("k", "1", {.mode = Mode::sync}));
  wait(1s);
  const ReadOptions secondary{.preference = ReadPreference::secondary};
  EXPECT_NE(reader(secondary), reader(secondary));
  for (const char* target : {"nyc3", "fra1"}) set_paused(target, true);
  EXPECT_EQ(reader(secondary), "sgp1");
  EXPECT_EQ(get("k", {.preference = ReadPreference::secondary_only}), "unavailable");
}

TEST_F(Targets, nearest_prefers_the_local_region_then_the_lowest_latency) {
  open();
  ASSERT_TRUE(put("k", "1"));
  outages_["sgp1"] = outages_["nyc3"] = Outage::is_slow;
  wait(20s);
  EXPECT_EQ(reader({.preference = ReadPreference::nearest, .region = "nyc3"}), "nyc3");
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(reader({.preference = ReadPreference::nearest, .region = "mars"}), "fra1");
  }
}

TEST_F(Targets, a_hung_store_does_not_delay_hedged_reads_and_delays_other_reads_a_second) {
  open();
  ASSERT_TRUE(put("k", "1"));
  wait(1s);
  outages_["nyc3"] = Outage::hangs;
  MonoTime begun = world_.mono_now();
  EXPECT_NE(reader({.preference = ReadPreference::any, .region = "nyc3"}), "nyc3");
  EXPECT_LE(world_.mono_now() - begun, 150ms);
  EXPECT_EQ(group_->metrics().hedged_reads, 1U);
  EXPECT_EQ(group_->metrics().hedges_won, 1U);
  begun = world_.mono_now();
  EXPECT_NE(reader({.preference = ReadPreference::nearest, .region = "nyc3"}), "nyc3");
  EXPECT_LE(world_.mono_now() - begun, 1100ms);
}

TEST_F(Targets, a_forbidden_write_is_a_dead_letter_immediately_and_blocks_nothing) {
  open();
  outages_["nyc3"] = Outage::denies_bad;
  for (const char* key : {"bad", "good"}) ASSERT_TRUE(put(key, "1"));
  wait(200ms);
  EXPECT_EQ(held("bad") + held("good"), "1|-|11|1|1");
  EXPECT_EQ(status("nyc3").dead_letters, 1U);
  EXPECT_TRUE(has_happened(EventType::write_failed));
  EXPECT_EQ(group_->metrics().targets.at(0).success_rate_percent, 50);
  reopen();
  const ReviewItem item = review().at(0);
  EXPECT_EQ(item.id, "dead_letter/nyc3/bad");
  EXPECT_THAT(item.reason, HasSubstr("not this one"));
  EXPECT_GE(item.next_try, world_.wall_now());
  EXPECT_EQ(resolve(item.id, ReviewAction::retry).error().code(), Code::permission_denied);
  outages_["nyc3"] = Outage::none;
  EXPECT_TRUE(resolve(item.id, ReviewAction::retry));
  EXPECT_THAT(review(), IsEmpty());
  EXPECT_EQ(held("bad"), "1|1|1");
}

TEST_F(Targets, repeated_failures_make_a_dead_letter_but_an_outage_does_not) {
  roles_["nyc3"].limits = roles_["fra1"].limits = {.attempts = 3, .max_retry_delay = 10s};
  open();
  outages_["nyc3"] = Outage::fails_bad;
  outages_["fra1"] = Outage::refuses;
  ASSERT_TRUE(put("bad", "1"));
  Jobs jobs(world_, stores());
  const std::uint64_t job = run(jobs.begin(context_, "bad", Priority::normal)).value();
  wait(8s);
  ASSERT_EQ(review().size(), 1U);
  EXPECT_EQ(status("nyc3").holes, 1U) << "a dead letter must not block the cuts";
  EXPECT_EQ(jobs.status(job)->targets.at(0).state, JobState::failed);
  EXPECT_GE(jobs.status(job)->retry_count, 2U);
  only_fails("");
  wait(15s);
  EXPECT_EQ(held("bad"), "1|1|1") << "the dead letter is retried automatically";
  EXPECT_THAT(review(), IsEmpty());
  EXPECT_GT(jobs.status(job)->completed_at, jobs.status(job)->started_at);
}

TEST_F(Targets, an_outage_of_a_target_is_reported_step_by_step) {
  open();
  std::vector<EventType> steps;
  group_->events().subscribe([&](const Event& event) {
    if (event.target == "nyc3" && event.key.empty()) steps.push_back(event.type);
  });
  only_fails("nyc3");
  ASSERT_TRUE(put("k", "1"));
  wait(10s);
  only_fails("");
  wait(10s);
  using enum EventType;
  EXPECT_THAT(steps, ElementsAre(target_degraded, target_unhealthy, lag_exceeded, target_healthy));
}

TEST_F(Targets, an_added_target_gets_all_objects_and_a_removed_target_may_rejoin) {
  open();
  for (const char* key : {"stays", "goes"}) ASSERT_TRUE(put(key, "1"));
  ASSERT_TRUE(run(group_->add_target(context_, store_of("lon1"), {})));
  EXPECT_EQ(put("k", "1", {.mode = Mode::sync})->targets.size(), 3U);
  wait(2s);
  EXPECT_EQ(held("lon1", "stays"), "1");
  ASSERT_TRUE(run(group_->remove_target(context_, "lon1")));
  ASSERT_TRUE(remove("goes"));
  ASSERT_TRUE(put("k", "2", {.mode = Mode::sync}));
  wait(20s);
  EXPECT_EQ(held("lon1", "goes") + held("lon1", "k"), "11");
  ASSERT_TRUE(run(group_->add_target(context_, store_of("lon1"), {})));
  wait(5s);
  EXPECT_EQ(held("lon1", "goes") + held("lon1", "k"), "-2");
  EXPECT_EQ(held("goes"), "-|-|-");
  ASSERT_TRUE(move({.to = "lon1"}));
  EXPECT_EQ(get("k"), "2");
}

TEST_F(Targets, writes_only_on_a_lost_primary_do_not_count_as_target_lag) {
  options_.failover.automatic = false;
  open();
  outages_["nyc3"] = outages_["fra1"] = Outage::refuses;
  ASSERT_TRUE(put("k", "1"));
  only_fails("sgp1");
  ASSERT_TRUE(move({.kind = MoveKind::failover, .to = "nyc3"}));
  wait(15s);
  EXPECT_FALSE(status("sgp1").caught_up);
  EXPECT_TRUE(status("fra1").caught_up);
  EXPECT_EQ(status("fra1").lag, 0s);
  EXPECT_EQ(status("fra1").last_error, "");
}

TEST_F(Targets, a_failback_waits_for_the_checks_of_a_store_that_has_just_come_back) {
  open();
  only_fails("sgp1");
  wait(15s);
  ASSERT_EQ(status("sgp1").health, Health::unhealthy);
  only_fails("");
  const auto moved = move({.to = "sgp1"});
  EXPECT_TRUE(moved) << moved.error().to_string();
}

TEST_F(Targets, removing_a_lost_primary_blocks_nothing) {
  open();
  only_fails("sgp1");
  ASSERT_TRUE(put("k", "1"));
  ASSERT_TRUE(run(group_->remove_target(context_, "sgp1")));
  EXPECT_TRUE(put("k", "2", {.mode = Mode::sync}));
  EXPECT_EQ(list(), "k");
  EXPECT_EQ(run(group_->remove_target(context_, group_->primary())).error().code(),
            Code::not_found);
}

TEST_F(Targets, a_store_of_another_group_is_not_added) {
  open();
  scribble("lon1", ".godwit/group", R"({"group": "other", "target": "lon1"})");
  EXPECT_THAT(run(group_->add_target(context_, store_of("lon1"), {})).error().message(),
              HasSubstr("belongs to the group 'other'"));
  EXPECT_EQ(group_->status().targets.size(), 2U);
}

TEST_F(Targets, the_later_epoch_wins_even_under_first_write_wins_and_the_loser_is_kept) {
  policy_ = ConflictPolicy::first_write_wins;
  write_at_two_primaries();
  EXPECT_EQ(held("k"), "of fra1|of fra1|of fra1");
  EXPECT_TRUE(review().at(0).is_superseded);
  EXPECT_EQ(group_->metrics().conflicts_resolved, 1U);
}

TEST_F(Targets, the_later_primary_wins_whatever_the_clocks_say) {
  policy_ = ConflictPolicy::primary_wins;
  detection_.others_write = true;
  open();
  only_fails("sgp1");
  const Receipt receipt = put("k", "of fra1").value();
  EXPECT_EQ(receipt.version.epoch, 2U);
  wait(5s);
  scribble("sgp1", "k", "later, of sgp1");
  only_fails("");
  wait(15s);
  reopen();
  EXPECT_EQ(held("k"), "of fra1|of fra1|of fra1");
  EXPECT_EQ(get("k", {.at_least = receipt.version}), "of fra1");
  EXPECT_EQ(review().size(), 1U);
}

TEST_F(Targets, the_manual_policy_keeps_the_loser_until_it_is_reviewed) {
  policy_ = ConflictPolicy::manual;
  write_at_two_primaries();
  reopen();
  EXPECT_EQ(get("k"), "of fra1");
  EXPECT_EQ(group_->status().set_aside, 1U);
  const std::string id = review().at(0).id;
  EXPECT_EQ(resolve(id, ReviewAction::restore).error().code(), Code::precondition_failed);
  ASSERT_TRUE(resolve(id, ReviewAction::overwrite));
  wait(2s);
  EXPECT_EQ(held("k"), "of sgp1|of sgp1|of sgp1");
  EXPECT_EQ(group_->status().set_aside, 0U);
  EXPECT_EQ(group_->status().conflicts, 0U) << "an operator has resolved the conflict";
  EXPECT_EQ(group_->metrics().conflicts_resolved, 1U);
}

}  // namespace
}  // namespace godwit::repair
