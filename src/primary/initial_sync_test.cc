#include "support/group_fixture.h"
#include "support/primary_fixture.h"

namespace godwit::primary {
namespace {

using namespace group;  // the fixtures

/// A new group whose primary already holds objects. The targets cannot store the keys that start
/// with "bad", so their initial sync does not finish until `let_targets_copy`.
class InitialSyncTest : public PrimaryReplicaTest {
 protected:
  void open_over_existing_objects() {
    for (const char* const key : {"a", "bad1", "bad2"}) scribble("sgp1", key, "old");
    outages_["nyc3"] = outages_["fra1"] = Outage::fails_bad;
    open();
  }
  void let_targets_copy() { outages_["nyc3"] = outages_["fra1"] = Outage::none; }
  void force_failover() {
    outages_["sgp1"] = Outage::refuses;
    ASSERT_TRUE(move({.kind = MoveKind::failover, .to = "nyc3"}));
  }
  std::string hold_reason() { return group_->status().failover_hold.value_or(FailoverHold()).why; }
  static Code code_of(const Result<Receipt>& result) {
    return result ? Code::internal : result.error().code();
  }
};

TEST_F(InitialSyncTest, an_empty_group_is_in_sync_immediately) {
  settling_ = 100ms;
  open();
  for (const TargetStatus& target : group_->status().targets) {
    EXPECT_EQ(target.state, State::active) << target.name;
  }
}

TEST_F(InitialSyncTest, a_target_is_syncing_until_it_is_complete_even_after_a_restart) {
  open_over_existing_objects();
  for (int start = 0; start < 2; ++start) {
    const TargetStatus target = status("nyc3");
    EXPECT_EQ(target.state, State::syncing);
    EXPECT_FALSE(target.caught_up);
    EXPECT_FALSE(target.last_comparison);
    ASSERT_TRUE(target.sync);
    EXPECT_EQ(*target.sync, (SyncProgress{.objects = 1,
                                          .total_objects = 3,
                                          .bytes = 3,
                                          .total_bytes = 9,
                                          .time_left = target.sync->time_left}));
    reopen();
  }
  let_targets_copy();
  wait(10min);
  EXPECT_EQ(status("nyc3").state, State::active);
  outages_["nyc3"] = Outage::fails_bad;
  ASSERT_TRUE(put("bad3", "new"));
  reopen();
  EXPECT_FALSE(status("nyc3").sync) << "a complete target that lags is not syncing";
}

TEST_F(InitialSyncTest, an_added_target_is_syncing) {
  open();
  ASSERT_TRUE(put("bad", "1"));
  outages_["syd1"] = Outage::fails_bad;
  const TargetRole role;
  ASSERT_TRUE(run(group_->add_target(context_, store_of("syd1"), role)));
  EXPECT_EQ(status("syd1").state, State::syncing);
  wait(3s);
  EXPECT_EQ(status("syd1").sync.value().total_objects, 1U);
  EXPECT_EQ(get("bad", {.from = "syd1"}), "unavailable");
  EXPECT_EQ(get("absent", {.from = "syd1"}), "not_found");
  outages_["syd1"] = Outage::none;
  EXPECT_EQ(get("bad", {.from = "syd1"}), "1");
}

TEST_F(InitialSyncTest, a_readded_target_is_syncing_until_its_store_has_been_checked) {
  open();
  ASSERT_TRUE(put("k", "1"));
  wait(3s);
  const std::string name = "fra1";
  ASSERT_TRUE(run(group_->remove_target(context_, name)));
  erase(name, "k");
  outages_[name] = Outage::refuses;
  const TargetRole role;
  ASSERT_TRUE(run(group_->add_target(context_, store_of(name), role)));
  wait(10s);
  EXPECT_EQ(status(name).state, State::syncing);
  EXPECT_FALSE(status(name).caught_up);
  outages_[name] = Outage::none;
  wait(10s);
  EXPECT_TRUE(status(name).caught_up);
  EXPECT_EQ(held(name, "k"), "1");
}

TEST_F(InitialSyncTest, an_incomplete_target_is_not_promoted_automatically) {
  open_over_existing_objects();
  outages_["sgp1"] = Outage::refuses;
  wait(20s);
  EXPECT_EQ(group_->primary(), "sgp1");
  EXPECT_THAT(hold_reason(), HasSubstr("nyc3 is still syncing"));
  EXPECT_EQ(get("bad1"), "unavailable");
  const auto plan = move({.kind = MoveKind::failover, .dry_run = true});
  ASSERT_TRUE(plan);
  EXPECT_EQ(plan->lacking, 2U);
  EXPECT_TRUE(plan->sync);
}

TEST_F(InitialSyncTest, a_switchover_waits_for_the_initial_sync) {
  open_over_existing_objects();
  const auto refused = move({.to = "nyc3", .patience = 1s});
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message(), HasSubstr("initial sync"));
}

TEST_F(InitialSyncTest, an_incomplete_primary_never_takes_an_unknown_key_for_an_absent_one) {
  open_over_existing_objects();
  force_failover();
  let_targets_copy();
  const WriteParams create{.expected = Expected{}};
  EXPECT_TRUE(group_->status().primary_sync);
  EXPECT_EQ(get("a"), "old");
  EXPECT_EQ(get("bad1"), "unavailable");
  EXPECT_EQ(get("bad1", {.preference = ReadPreference::secondary}), "unavailable");
  EXPECT_EQ(code_of(put("bad1", "new", create)), Code::unavailable);
  EXPECT_EQ(code_of(remove("bad1")), Code::unavailable);
  EXPECT_EQ(list(), "abad1bad2") << "the former primary's store still serves listings";
  EXPECT_TRUE(put("fresh", "new"));
  EXPECT_EQ(list(), "unavailable") << "no store has all keys";

  outages_["sgp1"] = Outage::none;
  EXPECT_EQ(get("bad1"), "old");
  EXPECT_EQ(code_of(put("bad2", "new", create)), Code::precondition_failed);
  wait(10min);
  EXPECT_EQ(list(), "abad1bad2fresh");
  EXPECT_FALSE(group_->status().primary_sync);
}

/// An initial sync with an object that is too large to be copied before a read.
class LargeUncopiedObject : public InitialSyncTest {
 protected:
  void open_over_large_object() {
    scribble("sgp1", "bad-large", std::string(2 * kMiB, '.') + "end");
    open_over_existing_objects();
  }
  std::string get_end(ReadOptions options = {}) {
    options.range = ByteRange{.offset = 2 * kMiB, .size = 3};
    return get("bad-large", options);
  }
  Result<Head> head() { return run(group_->head(context_, "bad-large", {})); }
};

TEST_F(LargeUncopiedObject, is_streamed_from_the_former_primary) {
  mode_ = Mode::semi_sync;
  open_over_large_object();
  const Version version = head().value().version;
  EXPECT_EQ(get_end({.from = "fra1"}), "end");
  force_failover();
  EXPECT_EQ(get_end(), "unavailable");
  outages_["sgp1"] = Outage::none;
  const std::size_t gets = requests_["sgp1"].gets;
  EXPECT_EQ(get_end(), "end");
  EXPECT_EQ(requests_["sgp1"].gets, gets + 1) << "the read starts no copy";
  const Result<Head> streamed = head();
  ASSERT_TRUE(streamed);
  EXPECT_EQ(streamed->version, version);
  EXPECT_EQ(streamed->from, "sgp1");
  EXPECT_EQ(held("nyc3", "bad-large"), "-");
  let_targets_copy();
  wait(10min);
  EXPECT_EQ(head().value().from, "nyc3");
  EXPECT_EQ(head().value().version, version);
}

TEST_F(LargeUncopiedObject, is_streamed_from_another_target_while_the_former_primary_is_lost) {
  options_.failover.automatic = false;
  open_over_large_object();
  outages_["fra1"] = Outage::none;
  wait(10min);
  force_failover();
  EXPECT_EQ(get_end(), "end");
  EXPECT_EQ(get_end({.preference = ReadPreference::secondary}), "end");
  EXPECT_EQ(held("nyc3", "bad-large"), "-");
}

TEST_F(LargeUncopiedObject, is_not_streamed_while_the_stores_disagree) {
  options_.failover.automatic = false;
  open_over_large_object();
  outages_["fra1"] = Outage::none;
  wait(10min);
  outages_["fra1"] = Outage::fails_bad;
  ASSERT_TRUE(put("bad-large", std::string(2 * kMiB, '.') + "new"));
  force_failover();
  EXPECT_EQ(get_end(), "unavailable");
}

TEST_F(LargeUncopiedObject, is_not_streamed_after_another_program_replaced_it) {
  open_over_large_object();
  ASSERT_EQ(get_end({.from = "fra1"}), "end");
  scribble("sgp1", "bad-large", std::string(2 * kMiB, '.') + "new");
  EXPECT_EQ(get_end({.from = "fra1"}), "unavailable");
}

TEST_F(InitialSyncTest, a_primary_that_is_demoted_before_its_scan_still_contributes_its_objects) {
  scribble("sgp1", "a", "old");
  scribble("sgp1", "deleted", "old");
  outages_["sgp1"] = Outage::refuses;
  open();
  EXPECT_FALSE(status("nyc3").sync.value().is_total_known);
  force_failover();
  reopen();
  EXPECT_EQ(get("a"), "unavailable");
  EXPECT_EQ(list(), "unavailable");
  ASSERT_TRUE(put("deleted", "new"));
  ASSERT_TRUE(remove("deleted"));
  outages_["sgp1"] = Outage::none;
  wait(2min);
  EXPECT_EQ(held("deleted"), "-|-|-");
  EXPECT_EQ(held("a"), "old|old|old");
  EXPECT_EQ(status("sgp1").last_comparison.value().extra, 0U);
  EXPECT_EQ(get("absent"), "not_found");
}

TEST_F(InitialSyncTest, a_primary_is_healthy_while_it_repeats_an_interrupted_scan) {
  constexpr std::size_t kObjects = 2400;  // a slow store takes 30 seconds to scan them
  for (std::size_t i = 0; i < kObjects; ++i) scribble("sgp1", std::to_string(i), "old");
  outages_["sgp1"] = Outage::is_saturated;
  open();
  for (int interruption = 0; interruption < 2; ++interruption) {
    outages_["sgp1"] = Outage::refuses;
    wait(10s);
    EXPECT_EQ(group_->status().primary_health, Health::unhealthy);
    outages_["sgp1"] = Outage::is_saturated;
    wait(8s);
    ASSERT_FALSE(status("nyc3").sync.value().is_total_known) << "the scan is still running";
    EXPECT_EQ(group_->status().primary_health, Health::healthy);
    EXPECT_FALSE(group_->status().failover_hold);
  }
  outages_["sgp1"] = Outage::none;
  wait(1min);
  EXPECT_EQ(group_->primary(), "sgp1");
  EXPECT_TRUE(status("nyc3").caught_up);
  EXPECT_EQ(stores().replicas().find("nyc3").value()->replica->self().objects, kObjects);
}

TEST_F(InitialSyncTest, a_marker_that_a_mirror_tool_deletes_does_not_end_the_first_scan) {
  constexpr std::size_t kObjects = 1200;  // a slow store takes 15 seconds to scan them
  for (std::size_t i = 0; i < kObjects; ++i) scribble("sgp1", std::to_string(i), "old");
  detection_.others_write = true;
  outages_["sgp1"] = Outage::is_saturated;
  open();
  erase("sgp1", ".godwit/group");
  reopen();
  ASSERT_LT(stores().replicas().find("sgp1").value()->replica->self().objects, kObjects);
  EXPECT_FALSE(status("nyc3").sync.value_or(SyncProgress()).is_total_known);
  outages_["sgp1"] = Outage::none;
  wait(1min);
  EXPECT_EQ(status("nyc3").state, State::active);
  EXPECT_EQ(stores().replicas().find("nyc3").value()->replica->self().objects, kObjects);
}

TEST_F(InitialSyncTest, removing_a_lost_former_primary_ends_the_initial_sync) {
  open_over_existing_objects();
  force_failover();
  ASSERT_TRUE(run(group_->remove_target(context_, "sgp1")));
  wait(3s);
  EXPECT_EQ(list(), "a");
}

TEST_F(InitialSyncTest, an_emptied_primary_that_reaches_no_target_reports_no_key_as_absent) {
  options_.failover.automatic = false;
  open();
  ASSERT_TRUE(put("k", "1"));
  wait(3s);
  outages_["nyc3"] = outages_["fra1"] = Outage::refuses;
  for (const char* const key : {"k", ".godwit/group"}) erase("sgp1", key);
  reopen();
  EXPECT_EQ(get("k"), "unavailable");
  EXPECT_EQ(list(), "k");
  let_targets_copy();
  EXPECT_EQ(get("k"), "1");
}

TEST_F(InitialSyncTest, the_first_missing_object_starts_the_refill_of_an_emptied_store) {
  check_interval_ = 30s;
  open();
  for (const char* const key : {"read", "unread"}) ASSERT_TRUE(put(key, "1"));
  wait(3s);
  for (const char* const key : {"read", "unread", ".godwit/group"}) erase("sgp1", key);
  EXPECT_EQ(get("read"), "1");
  wait(2s);
  EXPECT_EQ(held("unread"), "1|1|1");
}

using InitialSyncWithoutPrimaryTest = GroupFixture;

TEST_F(InitialSyncWithoutPrimaryTest, a_new_region_never_reports_an_uncopied_key_as_absent) {
  open({"sgp1", "nyc3"});
  put("sgp1", "k", "1");
  wait(3s);
  for (const char* const region : {"sgp1", "nyc3"}) ASSERT_TRUE(run(group_->pause(region)));
  close();
  open();
  wait(3s);
  EXPECT_EQ(status("fra1").state, State::syncing);
  EXPECT_EQ(get("k", {.from = "fra1"}), "unavailable");
  ASSERT_TRUE(run(group_->resume("sgp1")));
  EXPECT_EQ(get("k", {.from = "fra1"}), "1");
  wait(3s);
  EXPECT_EQ(status("fra1").state, State::active);
}

}  // namespace
}  // namespace godwit::primary
