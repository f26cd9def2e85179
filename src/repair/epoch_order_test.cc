#include "support/primary_fixture.h"

// A write or delete of a later epoch hides every write of an earlier epoch on its key.
namespace godwit::repair {
namespace {

using namespace std::chrono_literals;
using group::Outage;
using testing::ElementsAre;

class EpochOrder : public group::PrimaryReplicaTest {
 protected:
  /// Writes "stranded" to `k` at sgp1 alone, and then fails over.
  void strand_a_write() {
    for (const char* target : {"nyc3", "fra1"}) set_paused(target, true);
    ASSERT_TRUE(put("k", "stranded", {.mode = Mode::async}));
    outages_["sgp1"] = Outage::refuses;
    for (const char* target : {"nyc3", "fra1"}) set_paused(target, false);
    wait(10s);
    ASSERT_NE(group_->primary(), "sgp1");
  }
  void rejoin() {
    only_fails("");
    wait(30s);
  }
  replica::Replica& replica_of(const std::string& store) {
    return *stores().replicas().find(store).value()->replica;
  }
  bool has_row(const std::string& store) {
    const std::string key = "k";
    return run(replica_of(store).entry_of(context_, key))->position != 0;
  }
  void expect_stranded_write_is_superseded() {
    const std::vector<ReviewItem> items = review();
    ASSERT_EQ(items.size(), 1U);
    EXPECT_EQ(items[0].kind, ReviewKind::set_aside);
    EXPECT_EQ(items[0].size, std::string_view("stranded").size());
    EXPECT_TRUE(items[0].is_superseded);
  }
  /// Restores `k` to the time `at`, and returns its body.
  std::string restored(WallTime at) {
    const RestoreOptions options{.key = "k", .at = at};
    const auto report = run(repair::restore(context_, *group_, stores(), options));
    return report ? get("k") : report.error().message();
  }
};

TEST_F(EpochOrder, a_later_epoch_wins_although_the_former_primary_had_a_fast_clock) {
  open();
  HybridClock& clock = stores().replicas().clock();
  const HybridClock correct = clock;
  clock.raise(HybridTime::at(world_.wall_now() + 1min));
  strand_a_write();
  clock = correct;
  const Receipt receipt = put("k", "acknowledged").value();
  EXPECT_EQ(receipt.version.epoch, 2U);
  rejoin();
  EXPECT_EQ(held("k"), "acknowledged|acknowledged|acknowledged");
  expect_stranded_write_is_superseded();
  EXPECT_EQ(group_->metrics().conflicts_resolved, 1U);
}

TEST_F(EpochOrder, a_delete_of_an_absent_key_hides_a_stranded_write) {
  mode_ = Mode::semi_sync;
  open();
  strand_a_write();
  ASSERT_EQ(get("k"), "not_found");
  EXPECT_EQ(remove("k")->version.epoch, 2U);
  wait(1min);
  reopen();
  rejoin();
  EXPECT_EQ(held("k"), "-|-|-");
  expect_stranded_write_is_superseded();
  for (const std::string& store : group::kStores) EXPECT_FALSE(has_row(store)) << store;
}

TEST_F(EpochOrder, a_hidden_write_stays_hidden_when_the_winner_is_deleted) {
  open();
  strand_a_write();
  ASSERT_TRUE(put("k", "winner"));
  ASSERT_TRUE(remove("k"));
  rejoin();
  EXPECT_EQ(held("k"), "-|-|-");
  expect_stranded_write_is_superseded();
}

TEST_F(EpochOrder, a_delayed_offer_does_not_bring_back_a_write_after_the_tombstone_is_collected) {
  open();
  strand_a_write();
  replica::Replica& former = replica_of("sgp1");
  const std::string key = "k";
  catalog::FeedEntry delayed = run(former.read_key(context_, key)).value();
  delayed.own.reset();  // as if a target had relayed the write
  set_paused("sgp1", true);
  ASSERT_TRUE(remove("k"));
  rejoin();
  // The former primary reads the tombstone, but no store reads the former primary's change feed.
  replica::Replica& primary = replica_of(group_->primary());
  const catalog::FeedEntry tombstone = run(primary.read_key(context_, key)).value();
  ASSERT_TRUE(run(former.applier().apply(context_, primary, tombstone)));
  ASSERT_TRUE(run(primary.acknowledge_feed(context_, former.self().id, primary.self().last)));
  wait(30s);
  ASSERT_EQ(held("k"), "-|-|-");
  ASSERT_TRUE(run(primary.applier().apply(context_, former, delayed)));
  EXPECT_EQ(held("k"), "-|-|-");
}

TEST_F(EpochOrder, the_epoch_of_a_write_survives_the_loss_of_the_catalogs) {
  policy_ = ConflictPolicy::first_write_wins;
  open();
  strand_a_write();
  ASSERT_TRUE(put("k", "acknowledged"));
  wait(1s);
  ASSERT_TRUE(run(group_->close()));
  only_fails("");
  open("/new");
  wait(30s);
  EXPECT_EQ(held("k"), "acknowledged|acknowledged|acknowledged");
}

TEST_F(EpochOrder, a_write_is_not_stored_once_its_epoch_has_ended) {
  open();
  ASSERT_TRUE(put("k", "1"));
  const std::string key = "k";

  const replica::WriteGuard ended = [](replica::WriteStage stage) -> Result<void> {
    if (stage == replica::WriteStage::locked) return {};
    return fail(Code::unavailable, "over");
  };
  const auto removed =
      run(replica_of("sgp1").apply(context_, {key, replica::Delete(), {}, {}, ended}, {}));
  ASSERT_FALSE(removed);
  EXPECT_EQ(removed.error().outcome(), Outcome::not_applied);
  EXPECT_EQ(get("k"), "1");
  EXPECT_TRUE(put("k", "2"));
}

TEST_F(EpochOrder, a_hidden_write_is_not_in_the_history_and_is_never_restored) {
  keep_versions_ = 1h;
  open();
  ASSERT_TRUE(put("k", "first"));
  wait(2s);
  strand_a_write();
  const WallTime after_failover = world_.wall_now();
  wait(1s);
  ASSERT_TRUE(put("k", "a mistake"));
  rejoin();
  const std::string key = "k";
  EXPECT_EQ(run(group_->local_view().versions_of(context_, key))->size(), 2U);
  EXPECT_EQ(restored(after_failover), "first");
}

TEST_F(EpochOrder, a_stranded_write_is_never_current_after_the_failover) {
  keep_versions_ = 1h;
  open();
  ASSERT_TRUE(put("k", "first"));
  wait(2s);
  strand_a_write();
  const WallTime after_failover = world_.wall_now();
  wait(1s);
  rejoin();
  const WallTime after_rejoin = world_.wall_now();
  wait(1s);
  EXPECT_EQ(held("k"), "first|first|first");
  EXPECT_EQ(restored(after_failover), "first");
  EXPECT_EQ(restored(after_rejoin), "first");
}

}  // namespace
}  // namespace godwit::repair
