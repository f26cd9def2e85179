#include "repair/replay.h"

#include "replica/state/archive.h"
#include "support/primary_fixture.h"

namespace godwit::group {
namespace {

class ReplayTest : public PrimaryReplicaTest {
 protected:
  ~ReplayTest() override {
    stopped_.cancel();
    wait(1s);
  }
  void start(DivergedWrites setting) {
    names_ = {"sgp1", "nyc3"};
    diverged_writes_ = setting;
    open();
    ASSERT_TRUE(put("kept", "old") && put("changed", "old") && put("deleted", "old"));
    wait(5s);
  }
  void start_replays() {
    tasks_.spawn(repair::run_replays(context_.with_cancel(stopped_.token()), *group_, stores()));
  }
  /// Makes writes that only sgp1 has, and promotes nyc3.
  void diverge() {
    only_fails("nyc3");
    ASSERT_TRUE(put("new", "first") && put("new", "lost") && put("changed", "lost") &&
                remove("deleted"));
    only_fails("sgp1");
    wait(10s);
    if (group_->primary() != "nyc3") {
      ASSERT_TRUE(move({.kind = MoveKind::failover, .to = "nyc3"}));
    }
    wait(5s);
  }
  void bring_back() {
    only_fails("");
    wait(1min);
  }
  /// Returns the review list, such as "put k, delete j (superseded), ".
  std::string items() {
    std::string text;
    for (const ReviewItem& item : review())
      text += item.operation + " " + item.key + (item.is_superseded ? " (superseded), " : ", ");
    return text;
  }
  Result<void> act(ReviewAction action, const std::string& key) {
    return resolve(review({.prefix = key}).at(0).id, action);
  }

  CancelSource stopped_;
  TaskGroup tasks_{world_.executor()};
};

TEST_F(ReplayTest, each_voided_write_is_listed_once_until_it_is_resolved) {
  start(DivergedWrites::review);
  diverge();
  bring_back();
  const auto archive = bare("nyc3");
  ASSERT_TRUE(run(replica::drop_archived_before(context_, *archive, world_.wall_now(), policy_)));
  reopen();
  EXPECT_EQ(review().size(), 3U) << items();
  EXPECT_EQ(group_->status().set_aside, 3U);
  EXPECT_EQ(group_->status().conflicts, 0U);
  EXPECT_EQ(get("new") + get("changed") + get("deleted"), "not_foundoldold");

  EXPECT_TRUE(act(ReviewAction::restore, "new"));
  EXPECT_TRUE(act(ReviewAction::restore, "changed"));
  EXPECT_EQ(items(), "delete deleted, ");
  EXPECT_TRUE(act(ReviewAction::restore, "deleted"));
  wait(5s);
  EXPECT_EQ(held("sgp1", "new") + held("sgp1", "changed") + held("sgp1", "deleted"), "lostlost-");
  EXPECT_EQ(group_->status().set_aside, 0U);
}

TEST_F(ReplayTest, a_put_that_two_stores_have_judged_differently_is_one_item) {
  using Kind = replica::SetAside::Kind;
  start(DivergedWrites::review);
  scribble("sgp1", replica::set_aside_key({{1, {7}}, Kind::put, "k"}), "lost");
  scribble("nyc3", replica::set_aside_key({{1, {7}}, Kind::superseded, "k"}), "lost");
  reopen();
  ASSERT_EQ(review().size(), 1U);
  EXPECT_THAT(review({.start_after = review().at(0).id}), IsEmpty());
  EXPECT_EQ(group_->status().set_aside, 1U);
  EXPECT_FALSE(act(ReviewAction::restore, "k"));
  EXPECT_TRUE(act(ReviewAction::drop, "k"));
  EXPECT_THAT(review(), IsEmpty());
}

TEST_F(ReplayTest, only_an_overwrite_replaces_a_later_write) {
  start(DivergedWrites::review);
  diverge();
  bring_back();
  ASSERT_TRUE(put("changed", "later") && put("deleted", "later") && remove("new"));
  for (const ReviewItem& item : review()) {
    EXPECT_TRUE(item.is_superseded) << item.key;
    EXPECT_EQ(resolve(item.id, ReviewAction::restore).error().code(), Code::precondition_failed);
  }
  EXPECT_TRUE(act(ReviewAction::overwrite, "changed"));
  EXPECT_EQ(get("changed"), "lost");
  EXPECT_EQ(review({.kind = ReviewKind::conflict}).at(0).size, std::string_view("later").size());
}

TEST_F(ReplayTest, a_later_delete_supersedes_a_put_for_as_long_as_the_put_is_listed) {
  start(DivergedWrites::review);
  diverge();
  bring_back();
  ASSERT_TRUE(put("new", "later") && remove("new"));
  wait(1min);
  ASSERT_TRUE(move({.to = "sgp1"}));
  wait(1min);
  EXPECT_TRUE(review({.prefix = "new"}).at(0).is_superseded);
  EXPECT_FALSE(act(ReviewAction::restore, "new"));
  EXPECT_EQ(get("new"), "not_found");
}

TEST_F(ReplayTest, a_later_delete_marker_supersedes_a_put_without_a_tombstone) {
  start(DivergedWrites::review);
  const replica::VersioningPolicy policy{.state = replica::Versioning::enabled};
  ASSERT_TRUE(put(replica::policy_key(""), policy.to_text()));
  ASSERT_TRUE(move({.to = "nyc3"}));
  ASSERT_TRUE(put("k", "later") && remove("k"));
  wait(1min);
  scribble("nyc3", replica::set_aside_key({{1, {7}}, replica::SetAside::Kind::put, "k"}), "lost");
  EXPECT_FALSE(act(ReviewAction::restore, "k"));
  EXPECT_EQ(get("k"), "not_found");
}

TEST_F(ReplayTest, puts_are_replayed_automatically_however_late) {
  start(DivergedWrites::replay);
  diverge();
  bring_back();
  reopen();
  wait(1min);
  EXPECT_FALSE(status("sgp1").caught_up);
  start_replays();
  wait(10s);
  EXPECT_EQ(held("sgp1", "new") + held("sgp1", "changed") + held("sgp1", "deleted"), "lostlostold");
  EXPECT_EQ(items(), "delete deleted, ");
  EXPECT_TRUE(status("sgp1").caught_up);
}

TEST_F(ReplayTest, an_automatic_replay_undoes_no_change_of_a_client) {
  start(DivergedWrites::replay);
  diverge();
  ASSERT_TRUE(remove("changed"));
  bring_back();
  ASSERT_TRUE(remove("new"));
  wait(1min);
  start_replays();
  wait(1min);
  EXPECT_EQ(get("new") + get("changed"), "not_foundnot_found");
  EXPECT_FALSE(act(ReviewAction::restore, "changed")) << "although its tombstone is gone";
  EXPECT_EQ(group_->status().set_aside, 3U);
}

TEST_F(ReplayTest, a_failback_waits_for_the_replay) {
  start(DivergedWrites::replay);
  start_replays();
  diverge();
  only_fails("");
  while (status("sgp1").health != Health::healthy) wait(10ms);
  ASSERT_TRUE(move({.to = "sgp1"}));
  EXPECT_EQ(held("sgp1", "new") + held("sgp1", "changed"), "lostlost");
}

TEST_F(ReplayTest, versions_are_replayed_from_the_oldest) {
  start(DivergedWrites::replay);
  const replica::VersioningPolicy policy{.state = replica::Versioning::enabled};
  ASSERT_TRUE(put(replica::policy_key(""), policy.to_text()));
  wait(5s);
  start_replays();
  diverge();
  bring_back();
  for (const std::string key : {"new", "changed"}) {
    EXPECT_EQ(get(key), "lost");
    EXPECT_EQ(run(group_->local_view().versions_of(context_, key))->size(), 2U) << key;
  }
  EXPECT_EQ(items(), "delete deleted, ");
}

TEST_F(ReplayTest, a_version_is_not_restored_without_versioning) {
  start(DivergedWrites::review);
  const replica::VersioningPolicy policy{.state = replica::Versioning::enabled};
  ASSERT_TRUE(put(replica::policy_key(""), policy.to_text()));
  wait(5s);
  diverge();
  bring_back();
  ASSERT_TRUE(remove(replica::policy_key("")));  // as if the failover had undone the policy too
  wait(5s);
  EXPECT_FALSE(act(ReviewAction::restore, "new"));
  EXPECT_EQ(review({.prefix = "new"}).size(), 2U) << items();
}

}  // namespace
}  // namespace godwit::group
