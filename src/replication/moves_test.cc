#include <gmock/gmock.h>

#include "replication/versioned.h"
#include "store/layers/forwarding.h"
#include "support/deaf_store.h"
#include "support/far_store.h"
#include "support/group_fixture.h"
#include "support/mute_coordinator.h"

namespace godwit::replication {
namespace {

/// Notes when it was asked for the marker of its group.
class Clocked final : public ForwardingStore {
 public:
  Clocked(World& world, std::unique_ptr<Store> inner, std::vector<MonoTime>& looks)
      : ForwardingStore(std::move(inner)), world_(world), looks_(looks) {}
  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    if (key == kMarkerKey) looks_.push_back(world_.mono_now());
    return inner().head(context, key);
  }

 private:
  World& world_;
  std::vector<MonoTime>& looks_;
};

struct Ended {
  bool is_done = false;
};

asio::awaitable<void> verify_b(Context context, Group& group, ProgressSink progress, Ended& ended) {
  const VerifyOptions options{.progress = std::move(progress)};
  const FindingSink ignore = [](Finding) -> Task<void> { co_return Result<void>(); };
  (void)co_await group.verify(context, "b", options, ignore);
  ended.is_done = true;
}

asio::awaitable<void> sync_b(Context context, Group& group, ProgressSink progress, Ended& ended) {
  (void)co_await group.sync(context, "b", progress);
  ended.is_done = true;
}

TEST_F(GroupTest, a_switchover_moves_the_primary_and_survives_a_restart) {
  start();
  ASSERT_TRUE(put("k", "1"));
  const auto report = move({.to = "b"});
  ASSERT_TRUE(report) << report.error().to_string();
  EXPECT_EQ(report->from, "p");
  EXPECT_EQ(report->epoch, 2U);
  EXPECT_TRUE(report->at_risk.empty());
  ASSERT_TRUE(put("k", "2"));
  wait(1min);
  for (const char* name : {"p", "a", "b"}) EXPECT_EQ(held(name, "k"), "2") << name;
  restart();
  EXPECT_EQ(group_->primary(), "b");
  EXPECT_EQ(group_->epoch(), 2U);
  ASSERT_TRUE(move({.to = "p"})) << "and back";
  ASSERT_TRUE(put("k", "3"));
  wait(1min);
  for (const char* name : {"p", "a", "b"}) EXPECT_EQ(held(name, "k"), "3") << name;
}

TEST_F(GroupTest, a_target_becomes_primary_while_it_is_verified_and_synced) {
  start();
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(put("k" + std::to_string(i), "1"));
  wait();
  const Context context(world_);
  std::size_t told = 0;
  const ProgressSink count = [&told](const WorkProgress& /*progress*/) { ++told; };
  Ended verified;
  Ended synced;
  TaskGroup examiners(world_.executor());
  faults_["p"].longest_delay = 1min;
  examiners.spawn(verify_b(context, *group_, count, verified));
  examiners.spawn(sync_b(context, *group_, count, synced));
  wait(1s);
  faults_["p"].longest_delay = {};
  ASSERT_TRUE(move({.to = "b"}));
  ASSERT_FALSE(verified.is_done || synced.is_done) << "else this shows nothing";
  told = 0;
  wait(2min);
  EXPECT_TRUE(verified.is_done && synced.is_done);
  EXPECT_GT(told, 0U);
}

TEST_F(GroupTest, a_new_primary_that_could_not_be_marked_for_long_is_no_old_copy) {
  bool& refuses = spoils_;
  start_with("a", std::make_unique<test::DeafStore>(store("a"), kMarkerKey, refuses));
  refuses = true;
  for (int i = 0; i < 10; ++i) {
    ASSERT_TRUE(put("k", std::to_string(i)));
    wait(1min);
  }
  ASSERT_TRUE(move({.to = "a"}));
  refuses = false;
  wait(1min);
  ASSERT_TRUE(put("k", "new"));
  ASSERT_TRUE(group_->compare_anew("b"));
  wait(1min);
  EXPECT_TRUE(status("b").caught_up);
  EXPECT_EQ(held("b", "k"), "new");
}

TEST_F(GroupTest, a_switchover_to_a_target_that_does_not_catch_up_changes_nothing) {
  start();
  ASSERT_TRUE(pause("a"));
  const auto paused = move({.to = "a"});
  ASSERT_FALSE(paused);
  EXPECT_EQ(paused.error().message(), "'a' is paused");
  EXPECT_EQ(group_->primary(), "p");
  ASSERT_TRUE(put("k", "1"));
}

TEST_F(GroupTest, a_switchover_to_a_target_that_hangs_ends_in_its_time_and_changes_nothing) {
  start_with("a", std::make_unique<test::FarStore>(store("a"), way_));
  way_ = test::kForEver;
  ASSERT_TRUE(put("k", "1"));
  const MonoTime begun = world_.mono_now();
  const auto late = move({.to = "a", .patience = 10s});
  ASSERT_FALSE(late);
  EXPECT_EQ(late.error().code(), Code::timed_out);
  EXPECT_LE(world_.mono_now() - begun, 20s);
  EXPECT_EQ(group_->primary(), "p");
  EXPECT_EQ(group_->epoch(), 1U);
  ASSERT_TRUE(put("k", "2"));
  way_ = {};
  ASSERT_TRUE(move({.to = "a", .patience = 2min}));
  EXPECT_EQ(held("a", "k"), "2");
}

TEST_F(GroupTest, a_dry_run_names_what_would_be_at_risk_and_changes_nothing) {
  config_.part_size = kMiB;
  start();
  const std::string large(kMiB + 1, 'x');  // not kept in memory
  ASSERT_TRUE(pause("a"));
  ASSERT_TRUE(put("elsewhere", large));
  wait();
  ASSERT_TRUE(pause("b"));
  ASSERT_TRUE(put("nowhere", large));
  take_away("p");
  for (const char* target : {"a", "b"}) ASSERT_TRUE(resume(target));
  const auto plan = move({.kind = MoveKind::failover, .to = "a", .dry_run = true});
  ASSERT_TRUE(plan) << plan.error().to_string();
  EXPECT_EQ(plan->lacking, 2U);
  EXPECT_EQ(plan->healed, 1U) << "another target has it";
  ASSERT_EQ(plan->at_risk.size(), 1U);
  EXPECT_EQ(plan->at_risk[0].key, "nowhere");
  EXPECT_EQ(group_->epoch(), 1U);
  EXPECT_EQ(group_->primary(), "p");
  EXPECT_EQ(held("a", "elsewhere"), "(nothing)");
  const auto report = move({.kind = MoveKind::failover, .to = "a"});
  ASSERT_TRUE(report) << report.error().to_string();
  EXPECT_EQ(report->healed, plan->healed);
  ASSERT_EQ(report->at_risk.size(), 1U);
  EXPECT_EQ(report->at_risk[0].key, "nowhere");
}

TEST_F(GroupTest, a_primary_that_is_replaced_while_it_is_claimed_keeps_its_name) {
  begin_unmarked();
  take_away("p");
  way_ = 400ms;
  start_with("p", std::make_unique<test::FarStore>(with_chaos(store("p"), &faults_["p"]), way_));
  bring_back("p");
  wait(600ms);  // its marker is being read, and would be written next
  ASSERT_TRUE(move({.kind = MoveKind::failover, .to = "a"}));
  wait();
  restart();
  EXPECT_EQ(group_->primary(), "a");
}

TEST_F(GroupTest, of_candidates_that_lack_nothing_the_first_by_priority_becomes_primary) {
  config_.targets[0].priority = 2;
  config_.targets[1].priority = 1;
  start();
  ASSERT_TRUE(put("k", "1"));
  wait();
  EXPECT_EQ(move({.kind = MoveKind::failover})->to, "b");
}

TEST_F(GroupTest, who_lacks_least_becomes_primary_whatever_its_priority) {
  config_.targets[0].priority = 1;
  config_.targets[1].priority = 2;
  start();
  take_away("a");
  ASSERT_TRUE(put("k", "1"));
  wait(1s);
  EXPECT_EQ(status("a").health, Health::degraded) << "it could be primary";
  EXPECT_EQ(move({.kind = MoveKind::failover, .dry_run = true})->to, "b");
}

TEST_F(GroupTest, a_read_replica_never_becomes_primary) {
  for (TargetConfig& target : config_.targets) target.role = Role::read_replica;
  start();
  const auto none = move({.kind = MoveKind::failover});
  ASSERT_FALSE(none);
  EXPECT_EQ(none.error().code(), Code::unavailable);
  EXPECT_EQ(none.error().message(),
            "no target can become primary: a is a read replica; b is a read replica");
  const auto named = move({.kind = MoveKind::failover, .to = "a"});
  ASSERT_FALSE(named);
  EXPECT_EQ(named.error().message(), "'a' is a read replica");
}

TEST_F(GroupTest, a_failover_takes_nothing_from_a_store_that_another_group_has_taken) {
  config_.part_size = kMiB;
  start();
  wait();
  const Marker others{.group = "other", .target = "x", .epoch = 1, .primary = "x"};
  behind_our_back("b", std::string(kMarkerKey), to_text(others));
  wait(1min);
  ASSERT_EQ(status("b").state, State::failed);
  const Version newer{.epoch = 9, .time = {}, .region = "x"};
  behind_our_back("b", "large", "theirs", {.metadata = with_version({}, newer)});
  take_away("a");
  ASSERT_TRUE(put("large", std::string(5 * kMiB, 'x')));  // not kept in memory
  take_away("p");
  bring_back("a");
  wait(1min);
  const auto report = move({.kind = MoveKind::failover, .to = "a"});
  ASSERT_TRUE(report) << report.error().to_string();
  ASSERT_EQ(report->at_risk.size(), 1U);
  EXPECT_EQ(held("a", "large"), "(nothing)");
}

TEST_F(GroupTest, a_failover_names_the_writes_at_risk_and_they_heal_when_the_old_primary_returns) {
  config_.part_size = kMiB;
  start();
  ASSERT_TRUE(put("k", "1"));
  wait();
  take_away("a");
  take_away("b");
  ASSERT_TRUE(put("k", "2"));
  const std::string large(5 * kMiB, 'x');  // not kept in memory
  ASSERT_TRUE(put("large", large));
  take_away("p");
  bring_back("a");
  bring_back("b");
  wait(5min);
  const auto report = move({.kind = MoveKind::failover, .to = "a"});
  ASSERT_TRUE(report) << report.error().to_string();
  EXPECT_EQ(report->lacking, 1U) << "the small one was delivered from memory";
  EXPECT_EQ(report->healed, 0U);
  ASSERT_EQ(report->at_risk.size(), 1U);
  EXPECT_EQ(report->at_risk[0].key, "large");
  EXPECT_TRUE(report->exact);
  EXPECT_EQ(test::run_task(world_, get_through(Context(world_), *group_, "k", {})).value(), "2");
  ASSERT_TRUE(put("new", "3"));
  bring_back("p");
  wait(5min);
  for (const char* name : {"p", "a", "b"}) {
    EXPECT_EQ(held(name, "k"), "2") << name;
    EXPECT_EQ(held(name, "new"), "3") << name;
    EXPECT_EQ(held(name, "large").size(), large.size()) << name;
  }
  EXPECT_TRUE(status("p").caught_up);
}

TEST_F(GroupTest, what_was_written_by_a_fast_clock_is_believed_after_it_was_set_right) {
  config_.part_size = kMiB;
  world_.set_wall_clock(1h);
  start();
  for (const char* target : {"a", "b"}) take_away(target);
  const std::string large(kMiB + 1, 'x');  // not kept in memory
  ASSERT_TRUE(put("large", large));
  take_away("p");
  for (const char* target : {"a", "b"}) bring_back(target);
  wait(1min);
  ASSERT_EQ(move({.kind = MoveKind::failover, .to = "a"})->at_risk.size(), 1U);
  world_.set_wall_clock(0s);
  bring_back("p");
  wait(5min);
  EXPECT_EQ(status("p").dead_letters, 0U);
  for (const char* name : {"p", "a", "b"}) EXPECT_EQ(held(name, "large").size(), large.size());
}

TEST_F(GroupTest, what_the_journal_keeps_is_given_to_the_new_primary_also_after_a_restart) {
  config_.payload.keep = JournalPayload::inlined;
  start();
  take_away("a");
  take_away("b");
  WriteOptions options;
  options.metadata.user["owner"] = "me";
  ASSERT_TRUE(put("k", "1", options));
  ASSERT_TRUE(put("large", std::string(2 * kMiB, 'x')));
  restart();
  bring_back("a");
  take_away("p");
  wait(5min);
  const auto plan = move({.kind = MoveKind::failover, .to = "a", .dry_run = true});
  ASSERT_TRUE(plan) << plan.error().to_string();
  ASSERT_EQ(plan->at_risk.size(), 1U);
  EXPECT_EQ(plan->healed, 1U);
  const auto report = move({.kind = MoveKind::failover, .to = "a"});
  ASSERT_TRUE(report) << report.error().to_string();
  ASSERT_EQ(report->at_risk.size(), 1U);
  EXPECT_EQ(report->at_risk[0].key, "large") << "only small ones are kept";
  EXPECT_EQ(held("a", "k"), "1");
  EXPECT_EQ(read("k")->from, "a");
  EXPECT_EQ(read("k")->object.info.metadata.user.at("owner"), "me");
  EXPECT_GT(group_->metrics().journal_payload, 0U) << "b lacks it still";
  bring_back("b");
  bring_back("p");
  wait(5min);
  for (const char* name : {"p", "b"}) EXPECT_EQ(held(name, "k"), "1") << name;
  EXPECT_EQ(group_->metrics().journal_payload, 0U);
}

TEST_F(GroupTest, what_another_target_has_is_given_to_the_new_primary_before_it_takes_writes) {
  config_.part_size = kMiB;
  start();
  const std::string large(5 * kMiB, 'x');  // not kept in memory
  ASSERT_TRUE(pause("a"));
  ASSERT_TRUE(put("large", large));
  wait();
  EXPECT_EQ(held("b", "large").size(), large.size());
  take_away("p");
  ASSERT_TRUE(resume("a"));
  const auto report = move({.kind = MoveKind::failover, .to = "a"});
  ASSERT_TRUE(report) << report.error().to_string();
  EXPECT_EQ(report->lacking, 1U);
  EXPECT_EQ(report->healed, 1U);
  EXPECT_TRUE(report->at_risk.empty());
  EXPECT_EQ(held("a", "large").size(), large.size());
}

TEST_F(GroupTest, what_only_a_target_has_that_was_away_in_the_failover_comes_back_with_it) {
  start();
  take_away("a");
  ASSERT_TRUE(put("k", "at b"));
  wait();
  ASSERT_EQ(held("b", "k"), "at b");
  restart();  // nobody remembers its body
  take_away("p");
  take_away("b");
  bring_back("a");
  wait(5min);
  const auto report = move({.kind = MoveKind::failover, .to = "a"});
  ASSERT_TRUE(report) << report.error().to_string();
  ASSERT_EQ(report->at_risk.size(), 1U);
  bring_back("b");
  wait(5min);
  EXPECT_EQ(held("a", "k"), "at b") << "though the old primary never returns";
}

TEST_F(GroupTest, a_key_whose_write_was_lost_with_the_primary_is_written_right_after_the_failover) {
  start();
  ASSERT_TRUE(put("k", "1"));
  wait();
  faults_["p"].lost_answer = 1;
  EXPECT_FALSE(put("k", "2"));
  take_away("p");
  ASSERT_TRUE(move({.kind = MoveKind::failover, .to = "a"}));
  const MonoTime moved = world_.mono_now();
  ASSERT_TRUE(put("k", "3"));
  EXPECT_LT(world_.mono_now() - moved, 2s) << "nothing of it is on its way to the new primary";
}

TEST_F(GroupTest, after_a_failover_to_a_target_that_lacks_who_knows_what_the_others_are_compared) {
  start();
  for (const char* key : {"removed", "kept"}) ASSERT_TRUE(put(key, "1"));
  wait();
  ASSERT_TRUE(pause("a"));
  ASSERT_TRUE(remove("removed"));
  ASSERT_TRUE(put("kept", "2"));
  ASSERT_TRUE(put("new", "1"));
  wait();
  ASSERT_TRUE(group_->compare_anew("a"));  // its tasks are gone
  take_away("p");
  ASSERT_TRUE(resume("a"));
  const auto report = move({.kind = MoveKind::failover, .to = "a"});
  ASSERT_TRUE(report) << report.error().to_string();
  EXPECT_FALSE(report->exact);
  wait(1min);
  EXPECT_EQ(held("a", "kept"), "2") << "another target had it";
  EXPECT_EQ(held("a", "new"), "1");
  for (const char* name : {"a", "b"}) EXPECT_EQ(held(name, "removed"), "1") << name;
  EXPECT_TRUE(status("b").caught_up);
}

TEST_F(GroupTest, what_was_on_its_way_to_a_lost_primary_may_land_though_the_next_one_is_lost_too) {
  start();
  ASSERT_TRUE(put("k", "1"));
  wait();
  ASSERT_TRUE(move({.kind = MoveKind::failover, .to = "a"}));
  ASSERT_TRUE(group_->compare_anew("b"));  // nobody knows what it lacks
  ASSERT_TRUE(move({.kind = MoveKind::failover, .to = "b"}));
  ASSERT_TRUE(put("k", "2"));
  wait(50s);
  EXPECT_EQ(held("p", "k"), "1") << "what lands there now would come over the newer one";
  wait(1min);
  for (const char* name : {"p", "a", "b"}) EXPECT_EQ(held(name, "k"), "2") << name;
}

TEST_F(GroupTest, a_primary_that_was_lost_a_moment_ago_is_primary_again_only_by_force) {
  start();
  ASSERT_TRUE(move({.kind = MoveKind::failover, .to = "a"}));
  ASSERT_TRUE(pause("b"));
  const auto refused = move({.kind = MoveKind::failover});
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message(), testing::HasSubstr("may land at 'p' for"));
  EXPECT_FALSE(move({.kind = MoveKind::failover, .to = "p"}));
  ASSERT_TRUE(move({.kind = MoveKind::failover, .to = "p", .force = true}));
  ASSERT_TRUE(resume("b"));
  wait(5min);
  const Context context(world_);
  const auto agreed = test::run_task(world_, coordinator_->read(context, "g"));
  EXPECT_THAT(agreed->state.fenced, testing::IsEmpty()) << "all have been compared with it";
}

TEST_F(GroupTest, a_lost_primary_that_stays_away_is_owed_only_so_much_and_undoes_no_removal) {
  config_.max_backlog = 20;
  config_.alerts.queue = 10;
  start();
  const auto key = [](const char* kind, int i) { return kind + std::to_string(i); };
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(put(key("old", i), "1"));
  wait();
  take_away("p");
  ASSERT_TRUE(move({.kind = MoveKind::failover, .to = "a"}));
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(put(key("new", i), "1"));
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(remove(key("old", i)));
  EXPECT_EQ(status("p").tasks, 30U) << "as many as may be, and the removals";
  wait();
  const auto is_told = [](const Event& event) {
    return event.type == EventType::queue_exceeded && event.target == "p";
  };
  EXPECT_EQ(std::ranges::count_if(group_->events().recent(), is_told), 1);
  bring_back("p");
  wait(5min);
  for (int i = 0; i < 100; ++i) EXPECT_EQ(held("p", key("new", i)), "1") << i;
  for (int i = 0; i < 10; ++i) EXPECT_EQ(held("p", key("old", i)), "(nothing)") << i;
  for (int i = 0; i < 10; ++i) EXPECT_EQ(held("a", key("old", i)), "(nothing)") << i;
  EXPECT_TRUE(status("p").caught_up);
}

TEST_F(GroupTest, a_switchover_to_a_target_with_dead_letters_says_so_at_once) {
  config_.conflict_resolution = ConflictPolicy::manual;
  start();
  behind_our_back("a", "k", "theirs");
  ASSERT_TRUE(put("k", "ours"));
  wait();
  const auto refused = move({.to = "a"});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().message(), "'a' has 1 dead letters: nothing was changed");
  ASSERT_TRUE(put("k", "ours"));
}

TEST_F(MuteCoordinatorTest, while_nobody_knows_who_is_primary_nothing_is_written) {
  start();
  ASSERT_TRUE(put("k", "1"));
  wait();
  mute_->lose_the_next_answer();
  const auto unknown = move({.to = "a"});
  ASSERT_FALSE(unknown);
  EXPECT_EQ(unknown.error().outcome(), Outcome::unknown);
  const auto refused = put("k", "2");
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code(), Code::timed_out);
  mute_->come_back();
  EXPECT_FALSE(move({.to = "a"})) << "it is the primary already: the coordinator had taken it";
  EXPECT_EQ(group_->primary(), "a");
  ASSERT_TRUE(put("k", "3"));
  wait(1min);
  for (const char* name : {"p", "a", "b"}) EXPECT_EQ(held(name, "k"), "3") << name;
}

TEST_F(MuteCoordinatorTest, what_waits_for_a_failover_that_nobody_decides_ends_in_its_time) {
  start();
  mute_->lose_the_next_answer();
  ASSERT_FALSE(move({.kind = MoveKind::failover, .to = "a"}));
  const auto refused = put("k", "1");
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code(), Code::timed_out);
  mute_->come_back();
  (void)move({.to = "a"});
  EXPECT_TRUE(put("k", "2"));
}

class Automatic : public GroupTest {
 protected:
  Automatic() { config_.failover.automatic = true; }
  /// Until a write succeeds.
  Duration silence() {
    const MonoTime begun = world_.mono_now();
    WriteOptions options;
    while (!put_within(200ms)) wait(50ms);
    return world_.mono_now() - begun;
  }
  bool put_within(Duration patience) {
    const Context context = Context(world_).with_timeout(patience);
    return test::run_task(world_, put_through(context, *group_, "k", "1", {})).has_value();
  }
};

TEST_F(Automatic, a_lost_primary_is_replaced_within_five_seconds) {
  start();
  ASSERT_TRUE(put("k", "1"));
  take_away("p");
  EXPECT_LE(silence(), 5s);
  ASSERT_EQ(moves_.size(), 1U);
  EXPECT_TRUE(moves_[0].automatic);
  EXPECT_EQ(moves_[0].kind, MoveKind::failover);
  EXPECT_EQ(group_->epoch(), 2U);
}

TEST_F(Automatic, a_primary_that_hangs_just_after_it_was_asked_is_replaced_within_five_seconds) {
  open_with("p", std::make_unique<test::FarStore>(store("p"), way_));
  ASSERT_TRUE(put("k", "1"));
  wait(until_next(world_, 1s) + 1ms);
  way_ = test::kForEver;
  EXPECT_LE(silence(), 4500ms);
  EXPECT_EQ(group_->epoch(), 2U);
}

TEST_F(Automatic, a_write_that_a_lost_primary_has_not_taken_goes_to_the_next_one) {
  open_with("p", std::make_unique<test::FarStore>(store("p"), way_));
  ASSERT_TRUE(put("k", "1"));
  way_ = test::kForEver;
  ASSERT_TRUE(put("k", "2"));
  EXPECT_EQ(group_->epoch(), 2U);
  EXPECT_EQ(held(group_->primary(), "k"), "2");
}

TEST_F(Automatic, nor_does_one_fail_that_a_lost_primary_refuses) {
  start();
  take_away("p");
  ASSERT_TRUE(put("k", "1"));
  EXPECT_EQ(group_->epoch(), 2U);
  EXPECT_EQ(moves_.size(), 1U);
}

TEST_F(Automatic, what_others_wrote_may_be_noticed_again_when_the_primary_is_given_up) {
  open_with("p", std::make_unique<test::FarStore>(store("p"), way_));
  way_ = test::kForEver;
  const auto noticed = notice("k");
  ASSERT_FALSE(noticed);
  EXPECT_EQ(noticed.error().retry(), Retry::later);
  EXPECT_TRUE(notice("k"));
}

TEST_F(Automatic, a_lost_primary_is_replaced_soon_though_much_was_not_delivered_yet) {
  start();
  take_away("a");
  take_away("b");
  for (int i = 0; i < 1000; ++i) ASSERT_TRUE(put("k" + std::to_string(i), "1"));
  for (const char* name : {"a", "b"}) {
    bring_back(name);
    faults_[name].longest_delay = 200ms;
  }
  wait(500ms);
  take_away("p");
  const MonoTime lost = world_.mono_now();
  while (moves_.empty() && world_.mono_now() - lost < 5min) wait(100ms);
  ASSERT_EQ(moves_.size(), 1U);
  EXPECT_LE(world_.mono_now() - lost, 15s);
  EXPECT_TRUE(moves_[0].at_risk.empty());
}

TEST_F(Automatic, a_primary_that_is_far_away_is_not_lost) {
  way_ = 400ms;
  open_with("p", std::make_unique<test::FarStore>(store("p"), way_));
  ASSERT_TRUE(put("k", "1"));
  wait(10min);
  EXPECT_TRUE(moves_.empty());
  ASSERT_TRUE(put("k", "2"));
}

TEST_F(Automatic, a_stall_below_the_detection_window_is_none) {
  start();
  for (int i = 0; i < 1000; ++i) {
    // Else it is looked at too seldom to see most of them.
    ASSERT_TRUE(put_within(1min));
    take_away("p");
    wait(1ms * (100 + world_.random() % 2400));
    bring_back("p");
    wait(1ms * (1000 + world_.random() % 2000));
  }
  EXPECT_TRUE(moves_.empty());
}

TEST_F(Automatic, all_groups_of_a_process_look_at_their_primaries_at_the_same_moments) {
  wait(123ms);
  std::vector<MonoTime> looks;
  open_with("p", std::make_unique<Clocked>(world_, store("p"), looks));
  wait(10s);
  ASSERT_GE(looks.size(), 10U);
  for (std::size_t i = 1; i < looks.size(); ++i) {
    EXPECT_EQ(looks[i].time_since_epoch() % config_.failover.check_interval, 0ms);
  }
}

TEST_F(Automatic, a_primary_that_nobody_writes_to_is_looked_at_seldom_until_a_write_comes) {
  std::vector<MonoTime> looks;
  open_with("p", std::make_unique<Clocked>(world_, store("p"), looks));
  wait(1min);
  const std::size_t before = looks.size();
  wait(1min);
  EXPECT_EQ(looks.size() - before, 12U);
  ASSERT_TRUE(put("k", "1"));
  const std::size_t until_then = looks.size();
  wait(10s);
  EXPECT_GE(looks.size() - until_then, 9U);
}

TEST_F(Automatic, a_primary_that_was_lost_while_nobody_wrote_is_replaced_within_five_seconds) {
  start();
  wait(1min);
  ASSERT_TRUE(put("k", "1"));
  wait(59s);
  take_away("p");
  wait(1s);
  EXPECT_LE(silence(), 5s);
  EXPECT_EQ(group_->epoch(), 2U);
}

TEST_F(Automatic, when_nobody_answers_it_is_we_who_are_cut_off) {
  start();
  for (const char* name : {"p", "a", "b"}) take_away(name);
  wait(10min);
  EXPECT_TRUE(moves_.empty());
  for (const char* name : {"p", "a", "b"}) bring_back(name);
  wait(1min);
  EXPECT_TRUE(moves_.empty());
  ASSERT_TRUE(put("k", "1"));
}

TEST_F(Automatic, whoever_does_not_answer_now_is_no_candidate) {
  config_.targets[0].priority = 0;
  start();
  take_away("a");
  take_away("p");
  wait(10s);
  ASSERT_EQ(moves_.size(), 1U);
  EXPECT_EQ(moves_[0].to, "b");
}

TEST_F(Automatic, a_second_failover_waits_for_the_cooldown) {
  start();
  take_away("p");
  wait(10s);
  ASSERT_EQ(group_->primary(), "a");
  bring_back("p");
  wait(1min);
  take_away("a");
  wait(3min);
  EXPECT_EQ(moves_.size(), 1U) << "not within five minutes";
  const auto& hold = group_->failover_hold();
  ASSERT_TRUE(hold);
  EXPECT_TRUE(hold->why.starts_with("the last failover was at 20")) << hold->why;
  ASSERT_TRUE(hold->until);
  EXPECT_NEAR(std::chrono::duration<double>(*hold->until - world_.wall_now()).count(), 60, 15);
  wait(2min);
  EXPECT_EQ(moves_.size(), 2U);
  EXPECT_FALSE(group_->failover_hold());
}

TEST_F(Automatic, the_primary_stays_while_an_operator_works_on_its_region) {
  start();
  const Context context(world_);
  ASSERT_TRUE(test::run_task(world_, group_->pause_failover(context)));
  take_away("p");
  wait(1min);
  EXPECT_TRUE(moves_.empty());
  ASSERT_TRUE(group_->failover_hold());
  EXPECT_EQ(group_->failover_hold()->why, "an operator has paused failovers");
  ASSERT_TRUE(test::run_task(world_, group_->resume_failover(context)));
  wait(10s);
  EXPECT_EQ(moves_.size(), 1U);
}

TEST_F(Automatic, there_is_a_daily_limit) {
  config_.failover.cooldown = 0s;
  config_.failover.most_per_day = 2;
  start();
  for (int i = 0; i < 4; ++i) {
    const std::string lost = group_->primary();
    take_away(lost);
    wait(30s);
    bring_back(lost);
    wait(2min);
  }
  EXPECT_EQ(moves_.size(), 2U);
}

TEST_F(Automatic, the_new_primary_holds_what_a_sync_write_was_acknowledged_for) {
  config_.mode = Mode::sync;
  start();
  ASSERT_TRUE(put("k", "1"));
  take_away("p");
  wait(10s);
  ASSERT_EQ(moves_.size(), 1U);
  EXPECT_EQ(moves_[0].lacking, 0U);
  EXPECT_TRUE(moves_[0].at_risk.empty());
  EXPECT_EQ(held(group_->primary(), "k"), "1");
}

TEST_F(Automatic, a_primary_that_was_emptied_is_replaced_and_left_alone) {
  start();
  ASSERT_TRUE(put("k", "1"));
  wait();
  const std::vector<std::string> all{"k", ".godwit/group"};
  const Context context(world_);
  ASSERT_TRUE(test::run_task(world_, store("p")->remove(context, all)));
  wait(10s);
  ASSERT_EQ(moves_.size(), 1U);
  ASSERT_TRUE(put("new", "1"));
  wait(5min);
  EXPECT_EQ(held("p", "new"), "(nothing)") << "another disk may be mounted there one day";
  EXPECT_EQ(status("p").state, State::failed);
  EXPECT_NE(status("p").why_failed.find("remove it and add it again"), std::string::npos);
  ASSERT_TRUE(test::run_task(world_, group_->remove_target("p")));
  ASSERT_TRUE(test::run_task(
      world_, group_->add_target(Context(world_), {.name = "p", .region = "p"}, store("p"))));
  wait(1min);
  for (const char* name : {"p", "a", "b"}) {
    EXPECT_EQ(held(name, "k"), "1") << name;
    EXPECT_EQ(held(name, "new"), "1") << name;
  }
}

TEST_F(Automatic, a_primary_whose_disk_was_not_mounted_for_a_while_gets_all_that_it_missed) {
  start();
  ASSERT_TRUE(put("k", "1"));
  wait();
  const std::string marker = held("p", ".godwit/group");
  const std::vector<std::string> mark{".godwit/group"};
  ASSERT_TRUE(test::run_task(world_, store("p")->remove(Context(world_), mark)));
  wait(10s);
  ASSERT_EQ(moves_.size(), 1U);
  ASSERT_TRUE(put("new", "1"));
  wait(5min);
  behind_our_back("p", ".godwit/group", marker);
  wait(5min);
  EXPECT_EQ(held("p", "new"), "1");
  EXPECT_TRUE(status("p").caught_up);
  EXPECT_EQ(status("p").state, State::active);
}

TEST_F(Automatic, what_was_removed_while_a_lost_primary_was_no_target_does_not_come_back) {
  start();
  ASSERT_TRUE(put("k", "1"));
  take_away("p");
  wait(10s);
  ASSERT_EQ(moves_.size(), 1U);
  ASSERT_TRUE(remove("k"));
  ASSERT_TRUE(test::run_task(world_, group_->remove_target("p")));
  ASSERT_TRUE(test::run_task(
      world_, group_->add_target(Context(world_), {.name = "p", .region = "p"}, store("p"))));
  wait(5min);
  EXPECT_TRUE(status("p").caught_up);
  for (const char* name : {"p", "a", "b"}) EXPECT_EQ(held(name, "k"), "(nothing)") << name;
}

TEST_F(Automatic, it_can_be_turned_off) {
  config_.failover.automatic = false;
  start();
  take_away("p");
  wait(10min);
  EXPECT_TRUE(moves_.empty());
  EXPECT_EQ(group_->primary_health(), Health::unhealthy);
}

}  // namespace
}  // namespace godwit::replication
