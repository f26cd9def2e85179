#include "primary/role/marker_keeper.h"

#include "support/primary_fixture.h"

namespace godwit::primary {
namespace {

using group::Outage;
using testing::HasSubstr;
using namespace std::chrono_literals;

class LostDiskTest : public group::PrimaryReplicaTest {
 protected:
  /// Ends the process, and starts the next one with the disk `disk` while the stores `down` fail.
  void restart(const std::string& disk, const StoreNames& down = {}) {
    ASSERT_TRUE(run(group_->close()));
    group_.reset();
    ASSERT_TRUE(run(coordinator_->close()));
    coordinator_ = run(LocalCoordinator::open(context_, disk + "/coordinator")).value();
    only_fails("");
    for (const std::string& store : down) outages_[store] = Outage::refuses;
    open(disk);
  }
  void open_two_that_degrade() {
    names_ = {"sgp1", "nyc3"};
    mode_ = Mode::semi_sync;
    on_insufficient_acks_ = OnInsufficientAcks::degrade;
    open();
    ASSERT_TRUE(put("a", "1"));
  }
  GroupState state_at(const std::string& store) {
    const auto there = bare(store);
    return run(replica::read_marker(context_, *there)).value().value().note.value().state;
  }
};

TEST_F(LostDiskTest, the_primary_stays_and_every_marker_has_the_next_epoch_before_a_write) {
  open();
  ASSERT_TRUE(move({.to = "fra1"}));
  settling_ = 0s;
  restart("/second");
  ASSERT_TRUE(put("a", "1"));
  EXPECT_EQ(group_->primary(), "fra1");
  for (const std::string& store : names_) EXPECT_EQ(state_at(store).epoch, 3U) << store;
  restart("/second");
  EXPECT_EQ(group_->role().epoch(), 3U) << "a lasting disk claims nothing";
}

TEST_F(LostDiskTest, a_sync_group_fails_over_by_itself_and_takes_the_former_primary_back) {
  mode_ = Mode::sync;
  open();
  for (const char* key : {"a", "b"}) ASSERT_TRUE(put(key, "1"));
  settling_ = 0s;
  restart("/second", {"sgp1"});
  EXPECT_EQ(get("a"), "1");
  ASSERT_TRUE(put("c", "2"));
  ASSERT_TRUE(remove("b"));
  EXPECT_EQ(list(), "ac");
  restart("/third", {"sgp1"});
  ASSERT_TRUE(put("a", "3"));
  restart("/fourth");
  EXPECT_EQ(get("b"), "not_found");
  wait(30s);
  EXPECT_EQ(held("a") + " " + held("b") + " " + held("c"), "3|3|3 -|-|- 2|2|2");
  EXPECT_EQ(status("sgp1").standing, Standing::in_sync);
}

TEST_F(LostDiskTest, a_semi_sync_failover_finds_the_commit_that_only_one_target_holds) {
  mode_ = Mode::semi_sync;
  roles_["fra1"].priority = 2;
  open();
  only_fails("nyc3");
  ASSERT_TRUE(put("a", "1"));
  settling_ = 0s;
  restart("/second", {"sgp1"});
  EXPECT_EQ(group_->primary(), "nyc3");
  EXPECT_EQ(get("a"), "1");
  EXPECT_EQ(list(), "a");
}

TEST_F(LostDiskTest, a_standing_is_in_the_marker_before_a_commit_relies_on_it) {
  open_two_that_degrade();
  only_fails("nyc3");
  ASSERT_TRUE(remove("a"));
  EXPECT_TRUE(state_at("sgp1").member("nyc3").is_behind());
  wait(3s);
  restart("/second", {"nyc3"});
  ASSERT_TRUE(put("b", "2")) << "an excluded store cannot have taken over";
  wait(1min);
  only_fails("");
  wait(30s);
  EXPECT_EQ(held("a") + " " + held("b"), "-|-|- 2|2|-");
  EXPECT_EQ(status("nyc3").standing, Standing::in_sync);
}

TEST_F(LostDiskTest, an_uncertain_process_only_reads_until_the_other_store_returns) {
  open_two_that_degrade();
  only_fails("sgp1");
  ASSERT_TRUE(put("b", "2"));
  ASSERT_TRUE(remove("a"));
  for (int start = 0; start < 2; ++start) {
    restart("/second", {"nyc3"});
    wait(1min);
    EXPECT_EQ(get("a") + list(), "1a");
    const auto refused = put("c", "3");
    ASSERT_FALSE(refused);
    EXPECT_THAT(refused.error().message(), HasSubstr("'nyc3' cannot be reached"));
    EXPECT_EQ(refused.error().outcome(), Outcome::not_applied);
    EXPECT_TRUE(group_->status().refusal.value().awaits_failover);
  }
  only_fails("");
  wait(30s);
  EXPECT_EQ(group_->primary(), "nyc3");
  ASSERT_TRUE(put("c", "3"));
  EXPECT_EQ(list(), "bc");
}

TEST_F(LostDiskTest, an_explicit_failover_ends_the_hold_and_no_write_is_destroyed) {
  open_two_that_degrade();
  only_fails("nyc3");
  ASSERT_TRUE(put("b", "only at sgp1"));
  restart("/second", {"sgp1"});
  EXPECT_EQ(get("a") + list(), "1a");
  EXPECT_FALSE(put("c", "2"));
  EXPECT_FALSE(move({.to = "nyc3"}));
  EXPECT_FALSE(move({.kind = MoveKind::failover, .to = "sgp1"}));
  ASSERT_TRUE(move({.kind = MoveKind::failover}));
  ASSERT_TRUE(put("c", "2"));
  restart("/third");
  wait(30s);
  EXPECT_EQ(list(), "ac");
  ASSERT_EQ(review().size(), 1U);
  EXPECT_EQ(review().front().key, "b");
}

TEST_F(LostDiskTest, async_runs_with_replay_that_reached_different_stores_meet_again) {
  names_ = {"sgp1", "nyc3"};
  diverged_writes_ = DivergedWrites::replay;
  open();
  settling_ = 0s;
  restart("/second", {"sgp1"});
  for (const char* key : {"a", "both"}) ASSERT_TRUE(put(key, "2"));
  restart("/third", {"nyc3"});
  for (const char* key : {"b", "both"}) ASSERT_TRUE(put(key, "3"));
  restart("/fourth");
  wait(30s);
  EXPECT_EQ(held("a") + " " + held("b") + " " + held("both"), "2|2|- 3|3|- 3|3|-");
}

TEST_F(LostDiskTest, two_lasting_disks_take_turns) {
  mode_ = Mode::sync;
  open();
  restart("/daemon");
  for (const char* key : {"a", "b"}) ASSERT_TRUE(put(key, "1"));
  restart("/library");
  ASSERT_TRUE(remove("a"));
  ASSERT_TRUE(put("b", "2"));
  ASSERT_TRUE(move({.to = "nyc3"}));
  restart("/daemon");
  wait(30s);
  EXPECT_EQ(group_->primary(), "nyc3");
  EXPECT_EQ(get("a") + get("b") + list(), "not_found2b");
  EXPECT_TRUE(status("sgp1").caught_up);
}

TEST_F(LostDiskTest, a_hung_target_delays_no_commit_after_a_change_of_the_state) {
  mode_ = Mode::semi_sync;
  open();
  outages_["fra1"] = Outage::hangs;
  ASSERT_TRUE(move({.to = "nyc3"}));
  const MonoTime begun = world_.mono_now();
  ASSERT_TRUE(put("a", "1"));
  EXPECT_LT(world_.mono_now() - begun, 500ms);
  EXPECT_EQ(state_at("sgp1").primary, "nyc3");
}

TEST_F(LostDiskTest, a_second_writer_is_told_its_options) {
  open();
  EXPECT_THAT(open_stores("/second").error().hint(),
              testing::AllOf(HasSubstr("`connect`"), HasSubstr("`read_only`")));
}

TEST_F(LostDiskTest, names_come_from_the_markers_unless_only_a_target_belongs_to_the_group) {
  open();
  const group::GroupOptions other{.group = "other", .data_dir = "/data", .configured_primary = "x"};
  const auto recall = [&](const std::map<std::string, std::string>& config) {
    std::vector<group::ReplicaStore> stores;
    for (const auto& [name, store] : config) stores.push_back({name, "", store_of(store).store});
    return run(group::recall_names(context_, other, stores)).value();
  };
  EXPECT_EQ(recall({{"x", "new"}, {"y", "nyc3"}}).group, "");
  only_fails("sgp1");
  const group::StoredNames names = recall({{"x", "sgp1"}, {"fra1", "nyc3"}, {"y", "fra1"}});
  EXPECT_EQ(names.group, "g");
  EXPECT_EQ(names.stored("x") + names.stored("fra1") + names.configured("fra1"), "sgp1nyc3y");
  EXPECT_EQ(run(group::load_names(world_, other)).value().stores, names.stores);
}

}  // namespace
}  // namespace godwit::primary
