// Tests changes of the stores, pauses, and the writes of other programs.
#include "primary/replica_set_test.h"

namespace godwit::log::replica_set_test {

TEST_F(Group, a_single_store_gets_a_target_that_can_take_over) {
  policy.mode = Mode::sync;
  start({"a"});
  ASSERT_TRUE(finish(put("k1", kLarge + "alone")));
  ASSERT_TRUE(finish(set->add(context, connect("b"))));
  ASSERT_TRUE(finish(put("k2", "together")));
  sleep(10s);
  set_away("a", true);
  sleep(1min);
  EXPECT_EQ(set->local().name(), "b");
  EXPECT_EQ(read({.key = "k1"}), kLarge + "alone");
  EXPECT_EQ(read({.key = "k2"}), "together");
}

TEST_F(Group, a_failover_from_a_working_primary_keeps_its_last_writes) {
  policy.mode = Mode::async;
  start({"a", "b"});
  sleep(5s);
  view("b").conditions = {.put_delay = 300ms, .slow_prefix = "k"};
  ASSERT_TRUE(finish(put("k", kLarge + "last")));
  ASSERT_TRUE(finish(set->move_primary(context, {.kind = MoveKind::failover})));
  EXPECT_EQ(read({.key = "k"}), kLarge + "last");
}

TEST_F(Group, a_hung_append_resumes_the_checks_of_a_hosted_primary) {
  start({"a", "b"});
  view("a").claims.no_late_writes = false;
  sleep(10s);
  view("a").conditions = {.put_delay = 1h, .slow_prefix = ".godwit/log/"};
  ASSERT_TRUE(set->replica().journal().note({}));
  sleep(15s);
  EXPECT_EQ(set->local().name(), "b");
}

TEST_F(Group, a_stream_whose_name_the_target_refuses_does_not_prevent_a_failover) {
  policy.degrades = true;
  start({"a", "b"});
  sleep(5s);
  view("b").conditions = {.refused_key = "k"};
  ASSERT_TRUE(finish(put("k", kLarge + "refused", /*is_streamed=*/true)));
  set_away("a", true);
  sleep(1min);
  EXPECT_EQ(set->local().name(), "b");
  EXPECT_EQ(read({.key = "k"}), kLarge + "refused");
}

TEST_F(Group, a_body_that_the_successor_refuses_to_read_stalls_the_writes_only_briefly) {
  start({"a", "b", "c"});
  sleep(5s);
  view("c").conditions = {.put_delay = 1h, .slow_prefix = "k"};
  view("a").conditions = view("b").conditions = {.denied_key = "k"};
  ASSERT_TRUE(finish(put("k", kLarge + "only at a and b")));
  set_away("a", true);
  while (set->local().name() != "b") sleep(100ms);
  const MonoTime begun = world.mono_now();
  ASSERT_TRUE(finish(put("j", "next")));
  EXPECT_LT(world.mono_now() - begun, 4s) << "simulated time";
  view("c").conditions = {};
}

TEST_F(Group, a_failed_write_whose_body_no_target_can_fetch_does_not_block_the_later_ones) {
  start({"a", "b"});
  sleep(5s);
  view("a").conditions.denied_key = "k";
  const auto leader = finish(set->leader(context)).value();
  transfer::PrefetchedBody bytes{.begun = kLarge + "only at a", .is_whole = true};
  const std::string key = "k";
  const Metadata none;
  std::vector<StagedBody> bodies;
  bodies.push_back(finish(leader->stage(context, key, none, bytes, Mode::async)).value());
  format::Row row;
  *row.mutable_body() = bodies.front().body;
  const auto decision = [&](Draft& draft) -> Result<void> {
    GODWIT_TRY(KeyHistory history, KeyHistory::load(draft, key));
    GODWIT_CHECK(history.put(row));
    return {};
  };
  ASSERT_FALSE(finish(leader->write(context, decision, bodies, policy.mode)));
  sleep(5s);
  EXPECT_TRUE(finish(put("j", "next")));
}

TEST_F(Group, an_incomplete_new_target_does_not_prevent_a_failover) {
  start({"a", "b"});
  ASSERT_TRUE(finish(put("k", kLarge + "old")));
  const ReplicaSet::Setup added = connect("c");
  view("c").conditions = {.put_delay = 1h, .slow_prefix = "k"};
  ASSERT_TRUE(finish(set->add(context, added)));
  ASSERT_TRUE(finish(put("j", "new")));
  sleep(10s);
  set_away("a", true);
  sleep(1min);
  EXPECT_EQ(set->local().name(), "b");
  EXPECT_EQ(read({.key = "j"}), "new");
  view("c").conditions = {};
}

TEST_F(Group, an_incomplete_target_does_not_prevent_a_failover_after_a_restart) {
  start({"a", "b"});
  ASSERT_TRUE(finish(put("k", kLarge + "old")));
  sleep(5s);
  kill();
  start({"a", "b", "c"}, /*away=*/"c");
  view("c").conditions = {.put_delay = 1h, .slow_prefix = "k"};
  sleep(1min);
  set_away("a", true);
  sleep(1min);
  EXPECT_EQ(set->local().name(), "b");
  view("c").conditions = {};
}

TEST_F(Group, a_target_leaves_only_once_another_one_holds_its_commits) {
  start({"a", "b", "c"});
  sleep(5s);
  set_away("b", true);
  ASSERT_TRUE(finish(put("k", "at a and c")));
  set_away("c", true);
  sleep(1min);
  EXPECT_EQ(finish(set->remove(context, "c")).error().code(), Code::precondition_failed);
  set_away("b", false);
  ASSERT_TRUE(finish(set->remove(context, "c")));
  EXPECT_EQ(set->retire("b").error().code(), Code::invalid_argument);
  set_away("a", true);
  sleep(1min);
  EXPECT_EQ(set->local().name(), "b");
  EXPECT_EQ(read({.key = "k"}), "at a and c");
}

TEST_F(Group, an_adopted_object_that_a_snapshot_brings_back_replaces_no_later_write) {
  plant("a", "k", "adopted");
  start({"a", "b"});
  sleep(1min);
  ASSERT_TRUE(finish(put("k", "later")));
  sleep(1s);
  const std::string last_segment = objects("a", kSegmentKeys).rbegin()->first;
  ASSERT_TRUE(finish(remove_one(context, store("a"), last_segment)));
  plant("a", "k", "adopted");
  EXPECT_EQ(read({.key = "k"}), "later");
  sleep(1min);
  EXPECT_THAT(objects("a"), ElementsAre(Pair("k", "later")));
  EXPECT_THAT(review(), ElementsAre(Pair("k", "adopted")));
}

TEST_F(Group, an_emptied_target_is_refilled) {
  start({"a", "b"});
  ASSERT_TRUE(finish(put("k", "kept")));
  sleep(5s);
  kill();
  erase_all("b", "");
  start({"a", "b"});
  sleep(1min);
  EXPECT_THAT(objects("b"), ElementsAre(Pair("k", "kept")));
  EXPECT_TRUE(finish(put("k", "again")));
}

TEST_F(Group, a_failover_names_the_imported_object_whose_body_only_the_lost_primary_has) {
  policy = {.mode = Mode::async, .fails_over = false};
  start({"a", "b"});
  sleep(5s);
  view("a").conditions.unreadable_key = "k";
  plant("a", "k", "another program's");
  ASSERT_TRUE(finish(set->replica().installer().inspect(context, "k")));
  sleep(5s);
  set_away("a", true);
  sleep(1min);
  const MoveOptions plan{.kind = MoveKind::failover, .dry_run = true};
  EXPECT_THAT(finish(set->move_primary(context, plan)).value().at_risk,
              ElementsAre(testing::Field(&WriteAtRisk::key, "k")));
}

TEST_F(Group, a_pause_outlasts_the_process_and_its_disk) {
  start({"a", "b", "c"});
  ASSERT_TRUE(finish(set->pause_target(context, "c", true)));
  sleep(5s);
  kill();
  ++disk;
  start({"a", "b", "c"});
  EXPECT_TRUE(set->find("c").value()->is_paused());
}

TEST_F(Group, a_paused_target_does_not_replace_a_primary_that_has_committed_without_it) {
  policy.mode = Mode::sync;
  start({"a", "b", "c"});
  sleep(5s);
  for (const char* const name : {"b", "c"})
    ASSERT_TRUE(finish(set->pause_target(context, name, true)));
  ASSERT_TRUE(finish(put("k", "only at a")));
  kill();
  start({"a", "b", "c"}, /*away=*/"a");
  EXPECT_FALSE(finish(put("k", "would replace it")));
  EXPECT_FALSE(finish(set->await_readable(context)));

  for (const char* const name : {"b", "c"})
    ASSERT_TRUE(finish(set->pause_target(context, name, false)));
  sleep(5s);
  EXPECT_TRUE(finish(put("k", "with the operator's consent")));
}

TEST_F(Group, the_configured_primary_takes_over_again_after_the_cooldown) {
  failover.failback = Failback::automatic;
  failover.cooldown = 5min;
  start({"a", "b", "c"});
  sleep(5s);
  set_away("a", true);
  sleep(1min);
  set_away("a", false);
  sleep(4min);
  EXPECT_EQ(set->local().name(), "b");
  sleep(2min);
  EXPECT_EQ(set->local().name(), "a");
}

TEST_F(Group, a_displaced_process_opens_the_stores_again_once_they_are_free) {
  start({"a", "b"});
  ASSERT_TRUE(finish(put("k", "first")));
  std::unique_ptr<LocalSet> other = std::move(set);
  ++disk;
  start({"a", "b"});
  ASSERT_TRUE(finish(put("k", "second")));
  std::swap(set, other);
  sleep(1min);
  EXPECT_FALSE(finish(put("k", "too early")));
  ASSERT_TRUE(world.run(other->close(context)));
  sleep(2s);
  ASSERT_TRUE(finish(put("k2", "third")));
  sleep(5s);
  EXPECT_THAT(objects("b"), ElementsAre(Pair("k", "second"), Pair("k2", "third")));
}

/// The regions "a" and "b" each take a write of one key, and "b" does so from another program.
struct Conflict {
  ConflictPolicy policy;
  std::string order;  ///< of the writes
  std::string current;
  Objects review;

  friend std::ostream& operator<<(std::ostream& out, const Conflict& conflict) {
    return out << to_string(conflict.policy) << ' ' << conflict.order;
  }
};

class Conflicts : public Group, public testing::WithParamInterface<Conflict> {};

TEST_P(Conflicts, end_as_the_policy_says) {
  policy = {.mode = Mode::async, .on_conflict = GetParam().policy};
  policy.merger = [](const MergeInput& input) { return input.ours.body + input.theirs.body; };
  start({"a", "b"});
  sleep(5s);
  ASSERT_TRUE(finish(set->pause_target(context, "b", true)));
  for (const char region : GetParam().order) {
    region == 'a' ? finish(put("k", "a")).value() : plant("b", "k", "b");
    sleep(2s);
  }
  ASSERT_TRUE(finish(set->pause_target(context, "b", false)));
  sleep(1min);
  for (const char* const name : {"a", "b"})
    EXPECT_THAT(objects(name), ElementsAre(Pair("k", GetParam().current)));
  EXPECT_EQ(review(), GetParam().review);
}

INSTANTIATE_TEST_SUITE_P(
    Policies, Conflicts,
    testing::Values(Conflict{ConflictPolicy::last_write_wins, "ab", "b", {{"k", "a"}}},
                    Conflict{ConflictPolicy::last_write_wins, "ba", "a", {{"k", "b"}}},
                    Conflict{ConflictPolicy::first_write_wins, "ab", "a", {{"k", "b"}}},
                    Conflict{ConflictPolicy::first_write_wins, "ba", "b", {{"k", "a"}}},
                    Conflict{ConflictPolicy::primary_wins, "ab", "a", {{"k", "b"}}},
                    Conflict{ConflictPolicy::manual, "ab", "b", {{"k", "a"}}},
                    Conflict{ConflictPolicy::merge, "ab", "ab", {}}));

TEST(SetAside, passes_an_import_on_as_another_programs_write_despite_a_proof) {
  format::Row row;
  row.set_table(format::OBJECT);
  row.set_time(1);
  row.mutable_body()->set_adopted_etag("etag");
  EXPECT_TRUE(is_set_aside(set_aside(row, {.is_proven = true}).value()));
  row.set_replaces("id");
  const format::Row item = set_aside(row, {.is_proven = true}).value();
  EXPECT_TRUE(item.awaits_replay() && !is_set_aside(item));
}

TEST_F(Group, another_programs_write_at_a_target_takes_effect_if_it_conflicts_with_none) {
  policy = {.mode = Mode::async, .on_conflict = ConflictPolicy::first_write_wins};
  start({"a", "b"});
  ASSERT_TRUE(finish(put("k", "old")));
  sleep(5s);
  plant("b", "k", "newer");
  EXPECT_EQ(finish(set->find("b").value()->replica()->installer().inspect(context, "k")),
            ExternalChange::written);
  sleep(1min);
  for (const char* const name : {"a", "b"})
    EXPECT_THAT(objects(name), ElementsAre(Pair("k", "newer")));
  EXPECT_THAT(review(), IsEmpty());
}

}  // namespace godwit::log::replica_set_test
