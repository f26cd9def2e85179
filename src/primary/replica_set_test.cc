// Tests writes, failovers and repairs in one process.
#include "primary/replica_set_test.h"

namespace godwit::log::replica_set_test {

TEST_F(Group, a_new_key_costs_each_store_two_writes_whatever_its_size) {
  start({"a", "b"});
  sleep(5s);
  for (const std::string& content : {std::string("small"), kLarge + "large"}) {
    const std::pair before{view("a").puts, view("b").puts};
    ASSERT_TRUE(finish(put("k" + content, content)));
    sleep(5s);
    EXPECT_EQ(view("a").puts - before.first, 2);
    EXPECT_EQ(view("b").puts - before.second, 2);
    EXPECT_EQ(objects("b").at("k" + content), content);
  }
}

TEST_F(Group, a_stream_reaches_both_stores_at_once_and_delays_no_other_write) {
  start({"a", "b"});
  sleep(5s);
  for (const char* const name : {"a", "b"})
    view(name).conditions = {.put_delay = 10s, .slow_prefix = "kslow"};
  const std::string content(5 * kMiB, 'x');
  const MonoTime begun = world.mono_now();
  Result<void> slow;
  tasks.spawn(store_result(put("kslow", content, /*is_streamed=*/true), slow));
  sleep(1s);
  ASSERT_TRUE(finish(put("kquick", "quick")));
  EXPECT_LT(world.mono_now() - begun, 2s);
  ASSERT_TRUE(world.run(tasks.join()) && slow);
  EXPECT_LT(world.mono_now() - begun, 11s);
  EXPECT_TRUE(objects("b").at("kslow") == content);
}

TEST_F(Group, a_body_that_the_only_target_refuses_changes_nothing) {
  start({"a", "b"});
  ASSERT_TRUE(finish(put("k", "old")));
  sleep(5s);
  set_away("b", true);
  EXPECT_EQ(finish(put("k", kLarge + "new")).error().outcome(), Outcome::not_applied);
  set_away("b", false);
  sleep(10s);
  EXPECT_EQ(read({.key = "k"}), "old");
  EXPECT_THAT(objects("a", kSpareKeys), IsEmpty());
}

TEST_F(Group, a_body_goes_to_the_second_target_or_else_changes_nothing) {
  start({"a", "b", "c"});
  sleep(5s);
  view("b").conditions = {.put_delay = 1h, .slow_prefix = "kbig"};
  EXPECT_TRUE(finish(put("kbig1", kLarge + "fits c", /*is_streamed=*/true)));
  sleep(2min);
  view("b").conditions = {};
  sleep(2h);
  for (const char* const name : {"b", "c"})
    view(name).conditions = {.put_delay = 1h, .slow_prefix = "kbig"};
  EXPECT_EQ(finish(put("kbig2", kLarge + "fits none")).error().outcome(), Outcome::not_applied);
  EXPECT_TRUE(finish(put("k", "small")));
}

TEST_F(Group, a_failover_continues_after_a_third_store_has_failed_its_promise) {
  policy.mode = Mode::async;
  start({"a", "b", "c"});
  ASSERT_TRUE(finish(put("k", "kept")));
  sleep(5s);
  for (const char* const name : {"a", "c"}) set_away(name, true);
  sleep(1min);
  ASSERT_TRUE(finish(put("k2", "later")));
  EXPECT_EQ(set->local().name(), "b");
  EXPECT_EQ(read({.key = "k"}), "kept");
}

TEST_F(Group, the_wait_for_an_install_ends_with_the_epoch) {
  start({"a", "b", "c"});
  sleep(5s);
  ASSERT_TRUE(finish(put("k", "committed")));
  set_away("a", true);
  const std::shared_ptr<Leader> leader = finish(set->leader(context)).value();
  const MonoTime begun = world.mono_now();
  const Context limited = context.with_timeout(5min);
  EXPECT_FALSE(finish(leader->wait_until_installed(limited, "k", 1, policy.mode)));
  EXPECT_LT(world.mono_now() - begun, 30s);
}

TEST_F(Group, the_risk_of_a_target_that_has_been_away_since_the_start_is_unknown) {
  policy.mode = Mode::async;
  start({"a", "b"});
  sleep(5s);
  set_away("b", true);
  ASSERT_TRUE(finish(put("k", "only at a")));
  kill();
  start({"a", "b"}, /*away=*/"b");
  EXPECT_EQ(set->replication()->targets.at(0).writes_at_risk, std::nullopt);
}

TEST_F(Group, a_failover_keeps_every_commit_and_the_former_primary_drops_its_failed_write) {
  start({"a", "b", "c"});
  ASSERT_TRUE(finish(put("k1", kLarge + "committed")));
  sleep(5s);
  for (const char* const name : {"b", "c"}) set_away(name, true);
  EXPECT_EQ(finish(put("k1", "failed")).error().outcome(), Outcome::unknown);
  kill();
  start({"a", "b", "c"}, /*away=*/"a");
  ASSERT_TRUE(finish(put("k2", "later")));
  EXPECT_EQ(set->local().name(), "b");
  set_away("a", false);
  sleep(3min);
  EXPECT_THAT(objects("a"), ElementsAre(Pair("k1", kLarge + "committed"), Pair("k2", "later")));
}

TEST_F(Group, a_target_keeps_the_body_that_an_uncommitted_write_has_replaced_until_a_commit) {
  policy.min_sync_replicas = 2;
  start({"a", "b", "c"});
  ASSERT_TRUE(finish(put("k", kLarge + "committed")));
  sleep(5s);
  set_away("c", true);
  ASSERT_FALSE(finish(put("k", "in doubt")));
  kill();
  ++disk;
  start({"a", "b", "c"}, /*away=*/"c");
  sleep(5min);
  for (const char* const name : {"a", "b"})
    EXPECT_THAT(objects(name, kSpareKeys), ElementsAre(Pair(testing::_, kLarge + "committed")));
  set_away("c", false);
  sleep(5min);
  for (const char* const name : {"a", "b"}) EXPECT_THAT(objects(name, kSpareKeys), IsEmpty());
}

TEST_F(Group, with_degrade_writes_continue_and_a_target_that_is_behind_never_takes_over) {
  policy.degrades = true;
  start({"a", "b"});
  ASSERT_TRUE(finish(put("k1", "both")));
  set_away("b", true);
  ASSERT_TRUE(finish(put("k2", "alone")));
  set_away("a", true);
  set_away("b", false);
  sleep(1min);
  EXPECT_EQ(set->local().name(), "a");

  const MoveReport forced =
      finish(set->move_primary(context, {.kind = MoveKind::failover})).value();
  EXPECT_EQ(forced.to, "b");
  ASSERT_TRUE(finish(put("k3", "after")));
  set_away("a", false);
  sleep(3min);
  EXPECT_EQ(objects("a"), objects("b"));
}

TEST_F(Group, an_async_failover_sets_the_lost_writes_aside_in_all_stores) {
  policy.mode = Mode::async;
  start({"a", "b"});
  ASSERT_TRUE(finish(put("k1", "old")));
  sleep(5s);
  set->find("b").value()->set_paused(true);
  ASSERT_TRUE(finish(put("k1", "lost")));
  ASSERT_TRUE(finish(put("k2", kLarge + "lost")));
  set_away("a", true);
  sleep(1s);
  kill();
  start({"a", "b"}, /*away=*/"a");
  ASSERT_TRUE(finish(set->move_primary(context, {.kind = MoveKind::failover})));
  EXPECT_EQ(read({.key = "k1"}), "old");
  set_away("a", false);
  sleep(3min);
  EXPECT_THAT(objects("a"), ElementsAre(Pair("k1", "old")));
  set_away("a", true);
  EXPECT_THAT(review(), ElementsAre(Pair("k1", "lost"), Pair("k2", kLarge + "lost")));
}

/// Short programs with empty disks, which replay diverged writes.
class Jobs : public Group {
 protected:
  Jobs() {
    policy = {.mode = Mode::async, .replays = true};
    run("", {{"k1", "old"}, {"k2", "old"}});
  }

  /// Runs a job that cannot reach the store `away`. An empty content deletes the key.
  void run(const std::string& away, const Objects& writes) {
    if (set) kill();
    ++disk;
    start({"a", "b"}, away);
    for (const auto& [key, content] : writes)
      finish(content.empty() ? remove(key) : put(key, content)).value();
    sleep(5s);
  }
};

TEST_F(Jobs, that_have_reached_different_stores_keep_all_puts_and_deletes) {
  run("b", {{"k1", ""}, {"k3", kLarge + "at a"}});
  run("a", {{"k2", ""}, {"k4", "at b"}});
  run("", {});
  for (const char* const name : {"a", "b"})
    EXPECT_THAT(objects(name), ElementsAre(Pair("k3", kLarge + "at a"), Pair("k4", "at b")));
  EXPECT_THAT(review(), IsEmpty());
}

TEST_F(Jobs, that_have_written_the_same_key_leave_the_earlier_put_for_review) {
  run("b", {{"k1", "first"}});
  run("a", {{"k1", "second"}, {"k2", "first"}});
  run("b", {{"k2", ""}});
  run("", {});
  EXPECT_THAT(objects("b"), ElementsAre(Pair("k1", "second")));
  EXPECT_THAT(review(), ElementsAre(Pair("k1", "first"), Pair("k2", "first")));
}

TEST_F(Jobs, keep_a_delete_for_review_if_another_clock_has_a_put_only_seconds_later) {
  run("b", {{"k1", ""}});
  run("a", {{"k1", "at b"}, {"k2", ""}});
  run("b", {{"k2", "at a"}});
  run("", {});
  EXPECT_THAT(objects("b"), ElementsAre(Pair("k1", "at b"), Pair("k2", "at a")));
  EXPECT_THAT(review(), ElementsAre(testing::Key("k1"), testing::Key("k2")));
}

TEST_F(Jobs, replay_no_delete_after_a_put_whose_body_is_lost) {
  run("b", {{"k0", kLarge + "new"}, {"k1", ""}});
  erase_all("a", "k0");
  erase_all("a", kSpareKeys);
  run("a", {{"k3", "at b"}});
  run("a", {{"k4", "at b"}});
  run("", {});
  sleep(3min);
  EXPECT_EQ(objects("b")["k1"], "old");
  EXPECT_THAT(review(), ElementsAre(Pair("k0", "lost"), Pair("k1", testing::_)));
}

TEST_F(Group, a_target_without_a_usable_log_or_a_catalog_is_refilled) {
  start({"a", "b"});
  ASSERT_TRUE(finish(put("k1", kLarge + "both")));
  sleep(5s);
  kill();
  erase_all("b", kCheckpointKeys);
  const std::string unknown_version =
      std::string(kSpareKeys) + "0000000000000001-0000000000000001/0000000000000/000-00";
  plant("b", unknown_version, "precious");
  ++disk;
  start({"a", "b"});
  sleep(10s);
  ASSERT_TRUE(finish(put("k2", "later")));
  sleep(3min);
  EXPECT_FALSE(set->find("b").value()->is_filling());
  EXPECT_EQ(objects("a"), objects("b"));
  EXPECT_THAT(review(), IsEmpty());
  EXPECT_EQ(objects("b", kSpareKeys)[unknown_version], "precious");
}

TEST_F(Group, a_primary_without_a_usable_log_is_left_to_the_operator) {
  policy.mode = Mode::async;
  start({"a", "b"});
  ASSERT_TRUE(finish(put("k", "data")));
  sleep(5s);
  kill();
  erase_all("a", kCheckpointKeys);
  ++disk;
  start({"a", "b"});
  sleep(1min);
  EXPECT_EQ(set->find("a").value()->replica(), nullptr);
}

TEST_F(Group, the_recovery_point_advances_although_a_key_changes_faster_than_it_is_copied) {
  policy.mode = Mode::async;
  start({"a", "b"});
  sleep(5s);
  view("b").conditions = {.put_delay = 2s, .slow_prefix = ".godwit/bodies/"};
  for (int i = 0; i < 4000; ++i)
    ASSERT_TRUE(finish(put(fmt::format("k{}", i % 100), kLarge + std::to_string(i))));
  EXPECT_LT(feed_of("b").lag(), 30s);
  sleep(3min);
  EXPECT_EQ(objects("a"), objects("b"));
  EXPECT_THAT(objects("a", kSpareKeys), IsEmpty());
}

TEST_F(Group, a_slow_target_that_returns_under_load_becomes_a_member_again) {
  policy.degrades = true;
  start({"a", "b"});
  ASSERT_TRUE(finish(put("k", "first")));
  set_away("b", true);
  int count = 0;
  const auto write_for = [&](Duration time) {
    for (const MonoTime end = world.mono_now() + time; world.mono_now() < end;)
      finish(put(fmt::format("k{}", ++count), kLarge + "body")).value();
  };
  write_for(10s);
  view("b").conditions = {.put_delay = 1500ms, .slow_prefix = "k"};
  write_for(2min);
  EXPECT_THAT(set->current_leader()->record().members(), ElementsAre("b"));
}

TEST_F(Group, with_degrade_no_write_waits_for_a_new_member_that_lacks_a_slow_body) {
  policy.degrades = true;
  start({"a", "b", "c"});
  sleep(5s);
  ASSERT_THAT(set->current_leader()->record().members(), ElementsAre("b"));
  view("b").conditions = {.put_delay = 1h, .slow_prefix = ".godwit/log/"};
  view("c").conditions = {.put_delay = 100s, .slow_prefix = "k1"};
  Result<void> slow;
  tasks.spawn(store_result(put("k1", kLarge + "slow"), slow));
  sleep(200ms);
  set_away("b", true);
  const MonoTime begun = world.mono_now();
  ASSERT_TRUE(finish(put("k2", "small")));
  EXPECT_LT(world.mono_now() - begun, 5s);
  sleep(3min);
  EXPECT_TRUE(slow);
  EXPECT_THAT(set->current_leader()->record().members(), ElementsAre("c"));
}

TEST_F(Group, with_degrade_no_write_waits_for_the_successor_of_a_target_that_fails_an_upload) {
  policy.degrades = true;
  start({"a", "b", "c"});
  sleep(3min);  // A new key's body is then staged under its name.
  for (const char* const name : {"b", "c"})
    view(name).conditions = {.put_delay = 20s, .slow_prefix = "k1"};
  Result<void> slow;
  tasks.spawn(store_result(put("k1", kLarge + "slow"), slow));
  sleep(5s);
  set_away("b", true);
  sleep(5s);
  const MonoTime begun = world.mono_now();
  ASSERT_TRUE(finish(put("k2", "small")));
  EXPECT_LT(world.mono_now() - begun, 5s);
  sleep(1min);
  EXPECT_TRUE(slow);
}

TEST_F(Group, with_degrade_a_target_that_returns_during_an_upload_gets_the_body_before_the_entry) {
  policy.degrades = true;
  start({"a", "b"});
  sleep(3min);  // A new key's body is then staged under its name.
  set_away("b", true);
  ASSERT_TRUE(finish(put("k0", "alone")));
  view("a").conditions = {.put_delay = 20s, .slow_prefix = "k1"};
  Result<void> slow;
  tasks.spawn(store_result(put("k1", kLarge + "slow"), slow));
  view("b").conditions = {.put_delay = 20s, .slow_prefix = "k1"};
  sleep(25s);
  ASSERT_THAT(set->current_leader()->record().members(), ElementsAre("b"));
  const MonoTime begun = world.mono_now();
  ASSERT_TRUE(finish(put("k2", "small")));
  EXPECT_LT(world.mono_now() - begun, 5s);
  sleep(1min);
  EXPECT_TRUE(slow);
}

TEST_F(Group, a_write_fails_after_the_timeout_of_a_target_that_is_healthy_but_takes_no_body) {
  start({"a", "b"});
  ASSERT_TRUE(finish(put("first", "small")));
  view("b").conditions = {.put_delay = 1h, .slow_prefix = "k"};
  const MonoTime begun = world.mono_now();
  EXPECT_EQ(finish(put("k", kLarge + "body")).error().outcome(), Outcome::not_applied);
  EXPECT_LT(world.mono_now() - begun, 1min);
}

TEST(Window, follows_the_link) {
  EXPECT_EQ(next_window(kMiB, kMiB, 4s), kMiB / 4);
  EXPECT_EQ(next_window(kMiB, kMiB, 100ms), 2 * kMiB);
  EXPECT_EQ(next_window(kMiB, kKiB, 100ms), kMiB) << "a small load is no measurement";
  EXPECT_EQ(next_window(kMiB, kKiB, 1min), 64 * kKiB);
}

TEST_F(Group, an_initial_sync_adopts_equal_objects_and_reviews_the_others) {
  for (const char* const key : {"k1", "k2", "k3"}) plant("a", key, "theirs");
  plant("b", "k1", "theirs");
  plant("b", "k2", "another");
  policy.mode = Mode::async;
  start({"a"});
  ASSERT_TRUE(finish(put("k4", kLarge + "ours")));
  sleep(5s);
  kill();
  policy.mode = Mode::semi_sync;
  const WallTime planted = finish(store("b").head(context, "k1"))->modified;
  start({"a", "b"});
  ASSERT_TRUE(finish(put("k5", "during the sync")));
  sleep(3min);
  EXPECT_FALSE(set->find("b").value()->is_filling());
  EXPECT_EQ(objects("a"), objects("b"));
  EXPECT_EQ(finish(store("b").head(context, "k1"))->modified, planted);
  EXPECT_THAT(review(), ElementsAre(Pair("k2", "another")));
}

TEST_F(Group, an_edit_of_an_adopted_objects_copy_is_not_taken_for_that_object) {
  plant("a", "k", "theirs");
  start({"a", "b"});
  sleep(1min);
  ViewBody bytes(as_bytes(std::string_view("edited")));
  const PutOptions same_id{.metadata = finish(store("b").head(context, "k"))->metadata};
  finish(store("b").put(context, "k", {&bytes, 6}, same_id)).value();
  finish(set->find("b").value()->replica()->installer().inspect(context, "k")).value();
  sleep(1min);
  EXPECT_THAT(objects("b"), ElementsAre(Pair("k", "theirs")));
  EXPECT_THAT(review(), ElementsAre(Pair("k", "edited")));
}

TEST_F(Group, an_initial_sync_skips_an_object_that_a_working_primary_cannot_read) {
  for (const char* const key : {"k1", "k2"}) plant("a", key, "theirs");
  policy.mode = Mode::async;
  start({"a"});
  view("a").conditions.unreadable_key = "k1";
  ASSERT_TRUE(finish(set->add(context, connect("b"))));
  sleep(2s);
  set_away("a", true);
  sleep(5min);
  EXPECT_TRUE(set->find("b").value()->is_filling());
  set_away("a", false);
  sleep(20s);
  EXPECT_FALSE(set->find("b").value()->is_filling());
  EXPECT_EQ(set->find("b").value()->report().holes, 1);
}

TEST_F(Group, a_write_that_moves_an_unreadable_body_does_not_wait_for_that_body_forever) {
  policy.degrades = true;
  start({"a", "b"});
  sleep(5s);
  set_away("b", true);
  ASSERT_TRUE(finish(put("first", "drops b")));
  view("a").conditions.unreadable_key = "k";
  ASSERT_TRUE(finish(put("k", kLarge + "unreadable")));
  set_away("b", false);
  while (set->current_leader()->record().members().empty()) sleep(100ms);
  const auto make_older = [](Draft& draft) -> Result<void> {
    GODWIT_TRY(OptionalRow row, draft.rows.find({.key = "k"}));
    draft.erase(RowKey::of(*row));
    row->set_table(format::VERSION);
    row->clear_changed_at();
    draft.put(*std::move(row));
    return {};
  };
  view("a").conditions.refused_key = "k";  // The body keeps its name.
  const Context limited = context.with_timeout(20s);
  EXPECT_TRUE(finish(set->replica().write(limited, make_older)));
}

TEST_F(Group, an_unknown_object_with_our_id_raises_an_alert_only_after_a_loss) {
  const auto plant_own = [this](const std::string& key) {
    ViewBody bytes(as_bytes(kLarge));
    const PutOptions options{.metadata = with_body_id({}, set->replica().new_id(key))};
    finish(store("b").put(context, key, {&bytes, kLarge.size()}, options)).value();
    finish(set->find("b").value()->replica()->installer().inspect(context, key)).value();
    sleep(5s);
    const auto items = finish(set->replica().catalog().scan(context, key, {format::REVIEW, ""}, 9));
    return items.value().at(0);
  };
  policy.mode = Mode::async;
  start({"a", "b", "c"});
  sleep(5s);
  EXPECT_TRUE(plant_own("k1").is_leftover());
  view("a").conditions.unreadable_key = "k";
  ASSERT_TRUE(finish(put("k", kLarge + "lost")));
  set_away("a", true);
  ASSERT_FALSE(
      finish(set->move_primary(context, {.kind = MoveKind::failover, .to = "c"}))->at_risk.empty());
  sleep(5s);
  EXPECT_FALSE(plant_own("k2").is_leftover());
}

TEST_F(Group, a_damaged_version_is_repaired_instead_of_being_copied_to_a_spare) {
  start({"a", "b"});
  view("a").claims.server_side_copy = false;
  ASSERT_TRUE(finish(put("k", kLarge + "old")));
  sleep(5s);
  // The location then describes the damaged object, as if a bit had flipped.
  const OptionalRow row = finish(set->replica().catalog().find(context, {.key = "k"})).value();
  format::Location body =
      *finish(set->replica().catalog().locate(context, row->body().id())).value();
  const std::string damaged = kLarge + "olD";
  ViewBody bytes(as_bytes(damaged));
  const PutOptions options{.metadata = with_body_id({}, body.id())};
  body.set_store_etag(
      finish(store("a").put(context, "k", {&bytes, damaged.size()}, options))->etag);
  ASSERT_TRUE(finish(set->replica().catalog().relocate(context, {&body, 1})));

  ASSERT_TRUE(finish(set->replica().write(context, [](Draft& draft) -> Result<void> {
    draft.keeps_versions = true;
    const std::string key = "k";
    GODWIT_TRY(KeyHistory history, KeyHistory::load(draft, key));
    GODWIT_CHECK(history.remove());
    return {};
  })));
  sleep(5s);
  EXPECT_THAT(objects("a", kSpareKeys), ElementsAre(Pair(testing::_, kLarge + "old")));
}

TEST_F(Group, a_bad_sector_is_repaired_from_a_target) {
  start({"a", "b"});
  ASSERT_TRUE(finish(put("k", "precious")));
  sleep(5s);
  view("a").claims.no_late_writes = true;
  view("a").conditions.bad_sector_key = "k";
  EXPECT_EQ(read({.key = "k"}), "precious");
  sleep(5s);
  EXPECT_EQ(set->local().report().scrub.repaired, 1);
}

TEST_F(Group, a_body_that_the_primary_has_lost_comes_back_from_a_target) {
  start({"a", "b"});
  ASSERT_TRUE(finish(put("k", "precious")));
  sleep(5s);
  ASSERT_TRUE(finish(remove_one(context, store("a"), "k")));
  EXPECT_EQ(read({.key = "k"}), "precious");
  sleep(5s);
  EXPECT_THAT(objects("a"), ElementsAre(Pair("k", "precious")));
}

TEST_F(Group, a_switchover_and_the_loss_of_all_catalogs_lose_nothing) {
  policy.mode = Mode::async;
  start({"a", "b"});
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(finish(put(fmt::format("k{}", i), kLarge + "data")));
  ASSERT_TRUE(finish(set->move_primary(context, {.to = "b"})));
  ASSERT_TRUE(finish(put("k0", "at b")));
  kill();
  ++disk;
  start({"a", "b"});
  EXPECT_EQ(set->local().name(), "b");
  sleep(3min);
  EXPECT_EQ(objects("a").size(), 20);
  EXPECT_EQ(objects("a").at("k0"), "at b");
  EXPECT_THAT(review(), IsEmpty());
}

TEST_F(Group, a_write_in_a_weaker_mode_needs_no_target_and_is_set_aside_by_a_failover) {
  start({"a", "b", "c"});
  ASSERT_TRUE(finish(put("k", "safe")));
  sleep(5s);
  for (const char* const name : {"b", "c"}) set_away(name, true);
  sleep(1min);
  EXPECT_EQ(finish(put("k", "refused")).error().outcome(), Outcome::not_applied);
  ASSERT_TRUE(finish(put("k", "weak", /*is_streamed=*/false, Mode::async)));
  EXPECT_EQ(read({.key = "k"}), "weak");
  kill();
  start({"a", "b", "c"}, /*away=*/"a");
  ASSERT_TRUE(finish(put("k2", "later")));
  set_away("a", false);
  sleep(1min);
  EXPECT_EQ(read({.key = "k"}), "safe");
  EXPECT_THAT(review(), ElementsAre(Pair("k", "weak")));
}

TEST(SetAside, keeps_a_write_in_a_weaker_mode_despite_a_proof) {
  format::Row row;
  row.set_table(format::OBJECT);
  row.set_time(1);
  row.mutable_body()->set_id("id");
  EXPECT_FALSE(set_aside(row, {.is_proven = true}));
  row.set_is_weak(true);
  EXPECT_TRUE(set_aside(row, {.is_proven = true}));
}

TEST(SetAside, replays_no_lock_that_a_diverged_write_has_only_moved) {
  format::Position common;
  common.set_index(1);
  common.set_time(5);
  const Divergence divergence{EpochEnds(std::vector{common})};
  format::Row row;
  row.set_table(format::VERSION);
  row.set_time(1);
  row.mutable_body()->set_id("id");
  row.mutable_attributes()->set_legal_hold(true);
  row.set_hold_time(5);
  EXPECT_FALSE(set_aside(row, divergence));
  row.set_hold_time(6);
  EXPECT_TRUE(set_aside(row, divergence));
}

TEST_F(Group, a_returning_store_restores_its_legal_hold_or_else_the_locked_version) {
  policy.mode = Mode::async;
  start({"a", "b"});
  for (const char* const key : {"k1", "k2"}) ASSERT_TRUE(finish(put(key, "evidence")));
  sleep(5s);
  set_away("b", true);
  const auto hold = [](Draft& draft) -> Result<void> {
    for (const char* const key : {"k1", "k2"}) {
      GODWIT_TRY(OptionalRow row, draft.rows.find({.key = key}));
      row->mutable_attributes()->set_legal_hold(true);
      row->set_hold_time(draft.time().value);
      draft.put(*row);
    }
    return {};
  };
  ASSERT_TRUE(finish(set->replica().write(context, hold)));
  kill();
  start({"a", "b"}, /*away=*/"a");
  ASSERT_TRUE(finish(set->move_primary(context, {.kind = MoveKind::failover})));
  ASSERT_TRUE(finish(remove("k2")));
  set_away("a", false);
  sleep(3min);
  const OptionalRow row = finish(set->replica().catalog().find(context, {.key = "k1"})).value();
  EXPECT_TRUE(row->attributes().legal_hold());
  EXPECT_THAT(review(), ElementsAre(Pair("k2", "evidence")));
}

/// The key "k" has no legal hold, and `diverged` is its row in a log that has set one.
class DivergedHold : public Group {
 protected:
  DivergedHold() {
    start({"a", "b"});
    finish(put("k", "evidence")).value();
    diverged = find();
    diverged.mutable_attributes()->set_legal_hold(true);
  }
  format::Row find() {
    return *finish(set->replica().catalog().find(context, {.key = "k"})).value();
  }

  format::Row diverged;
};

TEST_F(DivergedHold, that_two_stores_hand_over_stays_released) {
  diverged.set_hold_time(1);
  const auto hand_over = [&] {
    finish(set->local().keep_for_review(context, diverged)).value();
    sleep(1s);
    return find().attributes().legal_hold();
  };
  EXPECT_TRUE(hand_over());
  ASSERT_TRUE(finish(set->replica().write(context, [](Draft& draft) -> Result<void> {
    GODWIT_TRY(OptionalRow row, draft.rows.find({.key = "k"}));
    row->mutable_attributes()->set_legal_hold(false);
    draft.put(*row);
    return {};
  })));
  EXPECT_FALSE(hand_over());
  diverged.set_retention_time(2);
  EXPECT_FALSE(hand_over()) << "a change of the retention says nothing about the hold";
  diverged.set_hold_time(3);
  EXPECT_TRUE(hand_over()) << "a later change of the diverged log is news";
}

TEST_F(DivergedHold, does_not_undo_a_release_after_the_failover) {
  diverged.set_hold_time(diverged.time() + 1);
  ASSERT_TRUE(finish(set->move_primary(context, {.kind = MoveKind::failover})));
  const auto is_held_after_release_in = [&](std::uint64_t epoch) {
    const auto release = [epoch](Draft& draft) -> Result<void> {
      GODWIT_TRY(OptionalRow row, draft.rows.find({.key = "k"}));
      row->set_hold_time(draft.time().value);
      row->set_hold_epoch(epoch);
      row->clear_replayed_lock();
      draft.put(*row);
      return {};
    };
    finish(set->replica().write(context, release)).value();
    finish(set->local().keep_for_review(context, diverged)).value();
    sleep(1s);
    return find().attributes().legal_hold();
  };
  const std::uint64_t lost_epoch = diverged.changed_at().epoch_number();
  EXPECT_FALSE(is_held_after_release_in(lost_epoch + 1));
  EXPECT_TRUE(is_held_after_release_in(lost_epoch - 1)) << "only its clock makes that one later";
}

TEST_F(Group, a_failover_without_a_successor_is_reported_once) {
  start({"a", "b"});
  ASSERT_TRUE(finish(put("k", "data")));
  int reports = 0;
  set->observe({.on_failed_failover = [&reports](const Error&) { ++reports; }});
  for (const char* const name : {"a", "b"}) set_away(name, true);
  sleep(2min);
  EXPECT_EQ(reports, 1);
  kill();
}

}  // namespace godwit::log::replica_set_test
