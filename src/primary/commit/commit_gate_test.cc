// Tests that clients see only committed writes, and that a new primary does not need the old one.
#include "support/primary_fixture.h"

namespace godwit::primary {
namespace {

using namespace group;  // the fixture

class CommittedReads : public PrimaryReplicaTest {
 protected:
  void open_in(Mode mode) {
    mode_ = mode;
    options_.failover.automatic = false;
    settling_ = 10s;  // until the initial sync has ended
    open();
  }
  /// Makes `targets` reject keys that start with "bad". Their health checks still pass.
  void reject_copies(const std::vector<std::string>& targets) {
    for (const std::string& target : targets) outages_[target] = Outage::fails_bad;
  }
  /// Writes "1" to the key "bad", and then "2", which `targets` do not receive.
  Version write_uncommitted(const std::vector<std::string>& targets) {
    const Version first = put("bad", "1").value().version;
    wait(1s);
    reject_copies(targets);
    EXPECT_EQ(put("bad", "2").error().outcome(), Outcome::applied);
    return first;
  }
  void fail_over_to(const std::string& store) {
    only_fails(group_->primary());
    ASSERT_TRUE(move({.kind = MoveKind::failover, .to = store}));
  }
  /// Continues after an uncommitted write of "bad" at sgp1. In epoch 2, nyc3 writes "y" on the
  /// condition `seen` and is lost before any copy. Then sgp1 returns, and `next` is promoted.
  void lose_second_primary(std::optional<Version> seen, const std::string& next) {
    fail_over_to("nyc3");
    reject_copies({"fra1"});
    ASSERT_EQ(put("bad", "y", expecting(std::move(seen))).error().outcome(), Outcome::applied);
    only_fails("nyc3");
    wait(15s);
    fail_over_to(next);
  }
  /// Overwrites the key "k" until `is_writing` becomes false.
  asio::awaitable<void> write_while(const bool& is_writing) {
    const WriteParams defaults;
    while (is_writing) EXPECT_TRUE(co_await write("k", "hot", defaults));
  }
  static WriteParams expecting(std::optional<Version> version) {
    return {.expected = Expected{.version = std::move(version)}};
  }
};

TEST_F(CommittedReads, a_write_is_unreadable_until_it_commits_even_after_the_writer_gave_up) {
  open_in(Mode::semi_sync);
  ASSERT_TRUE(put("other", "1"));
  write_uncommitted({"nyc3", "fra1"});
  EXPECT_EQ(get("bad"), "unavailable");
  EXPECT_FALSE(run(group_->head(context_, "bad", {})));
  EXPECT_EQ(get("other"), "1");
  EXPECT_EQ(get("bad", {.from = "sgp1"}), "2") << "a read that names a store does not wait";
  outages_["fra1"] = Outage::none;
  EXPECT_EQ(get("bad"), "2");
}

TEST_F(CommittedReads, a_target_does_not_serve_a_write_that_another_target_lacks) {
  open_in(Mode::sync);
  write_uncommitted({"fra1"});
  ASSERT_EQ(held("bad"), "2|2|1");
  EXPECT_EQ(get("bad", {.preference = ReadPreference::nearest, .region = "nyc3"}), "unavailable");
}

TEST_F(CommittedReads, an_uncommitted_delete_is_not_reported_as_absent) {
  open_in(Mode::sync);
  ASSERT_TRUE(put("k", "1"));
  only_fails("fra1");
  EXPECT_EQ(remove("k").error().outcome(), Outcome::applied);
  EXPECT_EQ(get("k"), "unavailable");
  only_fails("");
  EXPECT_EQ(get("k"), "not_found");
}

TEST_F(CommittedReads, a_write_stays_uncommitted_across_a_restart) {
  open_in(Mode::semi_sync);
  ASSERT_TRUE(put("other", "1"));
  write_uncommitted({"nyc3", "fra1"});
  reopen();
  EXPECT_EQ(get("bad"), "unavailable");
  EXPECT_EQ(get("other"), "1");
}

TEST_F(CommittedReads, a_condition_does_not_fail_because_of_an_uncommitted_write) {
  open_in(Mode::semi_sync);
  const Version first = write_uncommitted({"nyc3", "fra1"});
  const Error error = put("bad", "3", expecting(first)).error();
  EXPECT_EQ(error.code(), Code::unavailable);
  EXPECT_EQ(error.outcome(), Outcome::not_applied);
  only_fails("");
  EXPECT_EQ(put("bad", "3", expecting(first)).error().code(), Code::precondition_failed);
}

TEST_F(CommittedReads, a_committed_key_is_readable_without_the_targets) {
  open_in(Mode::sync);
  ASSERT_TRUE(put("k", "1"));
  ASSERT_TRUE(remove("gone"));
  outages_["nyc3"] = outages_["fra1"] = Outage::hangs;
  EXPECT_EQ(get("k"), "1");
  EXPECT_EQ(get("gone"), "not_found");
}

TEST_F(CommittedReads, existing_objects_are_readable_during_the_initial_sync) {
  scribble("sgp1", "bad", "old");
  reject_copies({"nyc3", "fra1"});
  open_in(Mode::sync);
  EXPECT_EQ(get("bad"), "old");
  EXPECT_FALSE(put("bad", "new"));
  EXPECT_EQ(get("bad"), "unavailable");
}

TEST_F(CommittedReads, a_synced_target_must_hold_a_write_although_another_target_is_syncing) {
  outages_["fra1"] = Outage::refuses;
  open_in(Mode::semi_sync);
  ASSERT_EQ(status("nyc3").state, State::active);
  write_uncommitted({"nyc3"});
  reopen();
  EXPECT_EQ(get("bad"), "unavailable");
  outages_["nyc3"] = Outage::none;
  EXPECT_EQ(get("bad"), "2");
}

TEST_F(CommittedReads, a_key_that_is_written_constantly_stays_readable) {
  open_in(Mode::sync);
  ASSERT_TRUE(put("k", "0"));
  outages_["fra1"] = Outage::is_slow;
  bool is_writing = true;
  TaskGroup writers(world_.executor());
  for (int i = 0; i < 3; ++i) writers.spawn(write_while(is_writing));
  wait(1s);
  for (int i = 0; i < 5; ++i) EXPECT_EQ(get("k"), "hot");
  is_writing = false;
  wait(1min);
}

TEST_F(CommittedReads, a_write_is_refused_before_the_store_is_touched_if_targets_are_down) {
  open_in(Mode::semi_sync);
  ASSERT_TRUE(put("k", "1"));
  outages_["nyc3"] = outages_["fra1"] = Outage::refuses;
  wait(10s);
  const Error error = put("k", "2").error();
  EXPECT_EQ(error.code(), Code::unavailable);
  EXPECT_EQ(error.outcome(), Outcome::not_applied);
  EXPECT_EQ(remove("k").error().outcome(), Outcome::not_applied);
  EXPECT_EQ(get("k"), "1");
  EXPECT_TRUE(put("k", "3", {.mode = Mode::async}));
  EXPECT_EQ(get("k"), "3") << "an async write is committed at the primary alone";
  outages_["fra1"] = Outage::none;
  EXPECT_TRUE(put("k", "4")) << "the write waits until the target is marked healthy";
}

TEST_F(CommittedReads, sync_waits_for_a_former_primary_only_after_it_has_rejoined) {
  open_in(Mode::sync);
  ASSERT_TRUE(put("k", "1"));
  wait(1s);
  fail_over_to("nyc3");
  for (const Duration pause : {0s, 30s}) {
    wait(pause);
    EXPECT_TRUE(put("k", "2"));
    EXPECT_EQ(get("k"), "2");
  }
  only_fails("");
  wait(15s);
  ASSERT_TRUE(put("k", "3"));
  EXPECT_EQ(held("k"), "3|3|3");
  only_fails("sgp1");
  EXPECT_FALSE(put("k", "4"));
}

/// Only sgp1 and nyc3 take part. After a failover, nyc3 alone holds the acknowledged write "2".
class TwoSyncStores : public CommittedReads {
 protected:
  void SetUp() override {
    mode_ = Mode::sync;
    options_.failover.cooldown = 1s;
    settling_ = 10s;
    open();
    set_paused("fra1", true);
    ASSERT_TRUE(put("first", "1"));
    only_fails("sgp1");
    wait(5s);
    ASSERT_EQ(group_->primary(), "nyc3");
    ASSERT_TRUE(put("bad", "2"));
  }
  void expect_no_failover() {
    wait(20s);
    EXPECT_EQ(get("bad"), "unavailable");
    ASSERT_TRUE(group_->status().failover_hold);
    EXPECT_THAT(group_->status().failover_hold->why, HasSubstr("sgp1 has not caught up"));
  }
};

TEST_F(TwoSyncStores, a_former_primary_that_returns_too_late_is_not_promoted) {
  only_fails("nyc3");
  expect_no_failover();
  EXPECT_TRUE(move({.kind = MoveKind::failover})) << "an operator may accept the loss";
}

TEST_F(TwoSyncStores, a_former_primary_is_required_before_it_can_be_promoted) {
  reject_copies({"sgp1"});
  wait(15s);
  ASSERT_TRUE(put("k", "1"));
  EXPECT_EQ(held("sgp1", "k"), "1");
  ASSERT_FALSE(put("bad", "3")) << "moves the key behind the writes that sgp1 missed";
  wait(15s);
  outages_["nyc3"] = Outage::refuses;
  expect_no_failover();
}

TEST_F(TwoSyncStores, a_former_primary_rejoins_after_it_was_removed_and_added) {
  ASSERT_TRUE(run(group_->remove_target(context_, "sgp1")));
  ASSERT_TRUE(run(group_->close()));
  only_fails("");
  names_ = {"nyc3", "fra1"};
  open();
  ASSERT_TRUE(run(group_->add_target(context_, store_of("sgp1"), {})));
  wait(15s);
  EXPECT_TRUE(status("sgp1").caught_up);
}

TEST_F(TwoSyncStores, a_former_primary_that_is_reported_as_caught_up_is_promoted) {
  only_fails("");
  for (int step = 0; step < 1500 && !status("sgp1").caught_up; ++step) wait(10ms);
  only_fails("nyc3");
  wait(20s);
  EXPECT_EQ(group_->primary(), "sgp1");
  EXPECT_EQ(get("bad"), "2");
}

TEST_F(CommittedReads, a_returning_primary_does_not_replace_a_version_that_was_read) {
  open_in(Mode::semi_sync);
  const Version other = put("other", "1").value().version;
  reject_copies({"nyc3", "fra1"});
  WriteParams create = expecting(std::nullopt);
  create.metadata.content_type = "text/x";
  ASSERT_EQ(put("bad", "x", create).error().outcome(), Outcome::applied);
  lose_second_primary(std::nullopt, "sgp1");
  EXPECT_EQ(get("bad"), "x");
  EXPECT_EQ(run(group_->head(context_, "other", {})).value().version, other) << "not rewritten";
  only_fails("");
  wait(1min);
  EXPECT_EQ(held("bad"), "x|x|x");
  EXPECT_EQ(metadata_at("fra1", "bad").content_type, "text/x");
}

TEST_F(CommittedReads, a_returning_primary_does_not_replace_a_version_that_failed_a_condition) {
  open_in(Mode::semi_sync);
  const Version first = write_uncommitted({"nyc3", "fra1"});
  lose_second_primary(first, "sgp1");
  EXPECT_EQ(put("bad", "3", expecting(first)).error().code(), Code::precondition_failed);
  only_fails("");
  wait(1min);
  EXPECT_EQ(held("bad"), "2|2|2");
}

TEST_F(CommittedReads, a_third_primary_keeps_the_last_commit_against_two_failed_writes) {
  open_in(Mode::semi_sync);
  const Version first = write_uncommitted({"nyc3", "fra1"});
  lose_second_primary(first, "fra1");
  EXPECT_EQ(get("bad"), "1");
  only_fails("");
  wait(1min);
  EXPECT_EQ(held("bad"), "1|1|1");
}

TEST_F(CommittedReads, a_conditional_write_does_not_need_the_lost_primary) {
  open_in(Mode::semi_sync);
  const Version first = write_uncommitted({"nyc3", "fra1"});
  fail_over_to("nyc3");
  EXPECT_EQ(get("bad"), "1");
  EXPECT_TRUE(put("bad", "3", expecting(first)));
  only_fails("");
  wait(1min);
  EXPECT_EQ(held("bad"), "3|3|3");
}

}  // namespace
}  // namespace godwit::primary
