// The in-sync set: two sites that survive the loss of either, and stores that join and leave.

#include <gmock/gmock.h>

#include <utility>

#include <fmt/format.h>
#include "sim/swarm/script_fixture.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;
using testing::PrintToStringParamName;
using testing::Values;

constexpr const char* kNoTargetInSync = "no reachable target is known to be in sync";

class MembersTest : public ScriptedTest {
 protected:
  GroupStatus status_at(const std::string& store) { return node(store).replicas().status(); }
  void kill(const std::string& store, Crash how) { run(cluster_.kill(node(store), how)); }
  void restart(const std::string& store) { run(cluster_.start(node(store))); }

  bool try_put(const std::string& site, const std::string& content) {
    return send({Verb::put, "docs", "k", "", content}, site).status == Status::ok;
  }
  /// Returns the simulated time until a client at `site` has a write acknowledged.
  Duration time_to_write(const std::string& site) {
    const MonoTime begun = world_.mono_now();
    int attempt = 0;
    EXPECT_TRUE(until([&] { return try_put(site, "attempt " + std::to_string(++attempt)); }));
    return world_.mono_now() - begun;
  }
  /// Waits long enough for a failover, and returns why `store` has started none.
  std::string hold_at(const std::string& store) {
    wait(30s);
    return status_at(store).failover_hold.value_or(FailoverHold()).why;
  }
};

class TwoSites : public MembersTest {};
INSTANTIATE_TEST_SUITE_P(
    , TwoSites,
    Values(Variant{.stores = 2, .degrades = true, .coordination = Coordination::witness},
           Variant{.mode = Mode::sync,
                   .stores = 2,
                   .versioning = "Enabled",
                   .degrades = true,
                   .coordination = Coordination::witness},
           Variant{.stores = 2, .degrades = true}),
    PrintToStringParamName());

TEST_P(TwoSites, switch_over_as_soon_as_status_shows_a_healthy_target) {
  const auto is_ready = [this] {
    const TargetStatus target = status_at("a").targets.front();
    return target.health == Health::healthy && target.caught_up;
  };
  const MoveOptions plan{.to = "b", .dry_run = true};
  for (Duration downtime = 0ms; downtime < 1s; downtime += 100ms) {
    kill("b", Crash::process);
    ASSERT_TRUE(until([&] { return !is_ready(); }));
    wait(downtime);
    restart("b");
    ASSERT_TRUE(until(is_ready));
    const auto planned = move_primary("a", plan);
    ASSERT_TRUE(planned) << planned.error().to_string();
  }
}

TEST_P(TwoSites, switch_over_to_a_named_target_before_the_primary_has_noticed_its_restart) {
  const MoveOptions plan{.to = "b", .dry_run = true};
  for (Duration downtime = 5s; downtime < 6s; downtime += 100ms) {
    kill("b", Crash::process);
    wait(downtime);
    restart("b");
    const auto planned = move_primary("a", plan);
    ASSERT_TRUE(planned) << planned.error().to_string();
  }
}

TEST_P(TwoSites, survive_the_loss_of_each_site_in_turn) {
  for (const Crash how : {Crash::process, Crash::power}) {
    for (const bool loses_primary : {false, true}) {
      const std::string lost = (cluster_.primary() == "a") == loses_primary ? "a" : "b";
      const std::string survivor = lost == "a" ? "b" : "a";
      must({Verb::put, "docs", "earlier", "",
            fmt::format("{} {}", std::to_underlying(how), loses_primary)});
      kill(lost, how);
      EXPECT_LE(time_to_write(survivor), 8s);
      must({Verb::get, "docs", "earlier"});
      EXPECT_EQ(status_at(survivor).copies_written, 1U);
      restart(lost);
      settle();
      EXPECT_EQ(status_at(survivor).copies_written, 2U);
    }
  }
}

TEST_P(TwoSites, one_site_serves_while_the_link_is_down) {
  put("before");
  cluster_.network().cut("b", true);
  EXPECT_LE(time_to_write("a"), 8s);
  EXPECT_EQ(standing("b"), Standing::behind);
  EXPECT_NE(send({Verb::get, "docs", "k"}, "b").status, Status::ok);
  EXPECT_FALSE(try_put("b", "at b"));
  put("alone");
  bring_back();
  kill("a", Crash::power);
  EXPECT_TRUE(until([this] { return cluster_.primary() == "b"; }));
  EXPECT_EQ(read(), "alone");
  restart("a");
}

TEST_P(TwoSites, a_lost_coordinator_only_raises_an_alert) {
  node("a").reaches_etcd = node("b").reaches_etcd = false;
  EXPECT_TRUE(until([this] { return !status_at("a").coordinator_error.empty(); }));
  EXPECT_TRUE(try_put("b", "without a coordinator"));
  cluster_.network().cut("b", true);
  EXPECT_FALSE(try_put("a", "alone")) << "nothing records that b is behind";
  bring_back();
}

TEST_P(TwoSites, a_stale_site_is_promoted_only_by_an_operator) {
  kill("b", Crash::process);
  put("only at a");
  kill("a", Crash::power);
  restart("b");
  EXPECT_THAT(hold_at("b"), HasSubstr(kNoTargetInSync));
  force_failover("b");
  must({Verb::put, "docs", "other", "", "at b"});
  restart("a");
  bring_back();
  EXPECT_NE(read(), "only at a");
  EXPECT_TRUE(is_set_aside("only at a"));
}

class WithWitness : public MembersTest {};
INSTANTIATE_TEST_SUITE_P(, WithWitness,
                         Values(Variant{
                             .stores = 2, .degrades = true, .coordination = Coordination::witness}),
                         PrintToStringParamName());

TEST_P(WithWitness, a_healthy_group_needs_no_write_and_under_3000_reads_a_day) {
  const sim::Cluster::WitnessRequests before = cluster_.witness_requests();
  put("one");
  wait(10min);
  EXPECT_EQ(cluster_.witness_requests().writes, before.writes);
  EXPECT_LE(cluster_.witness_requests().reads - before.reads, 3000U / (24 * 6));
}

TEST_P(WithWitness, a_site_that_is_alone_writes_to_the_witness_once_a_second) {
  kill("b", Crash::power);
  put("alone");
  const sim::Cluster::WitnessRequests before = cluster_.witness_requests();
  const MonoTime begun = world_.mono_now();
  while (world_.mono_now() < begun + 10s) {
    EXPECT_EQ(read(), "alone");
    wait(200ms);
  }
  EXPECT_LE(cluster_.witness_requests().writes - before.writes, 11U);
  EXPECT_LE(cluster_.witness_requests().reads - before.reads, 11U);
  restart("b");
}

TEST_P(WithWitness, the_other_site_takes_over_within_eight_seconds_of_a_total_loss) {
  put("before");
  set_reachable("a", false);
  kill("a", Crash::power);
  EXPECT_LE(time_to_write("b"), 8s);
}

TEST_P(WithWitness, both_sites_report_that_the_candidate_cannot_write) {
  cluster_.set_stalled("b", true);
  cluster_.set_away("a", true);
  wait(10s);
  for (const std::string site : {"a", "b"}) {
    const GroupStatus seen = status_at(site);
    const TargetStatus* const candidate = sim::find_target(seen, "b");
    EXPECT_NE(candidate != nullptr ? candidate->health : seen.primary_health, Health::healthy)
        << to_json(seen);
  }
  cluster_.set_stalled("b", false);
  EXPECT_LE(time_to_write("b"), 8s);
}

class SlowWitness : public MembersTest {
 protected:
  void SetUp() override {
    MembersTest::SetUp();
    put("before");
    wait(1s);
    cluster_.options().coordinator_delay = 2s;
  }
};
INSTANTIATE_TEST_SUITE_P(
    , SlowWitness,
    Values(Variant{.stores = 2, .degrades = true, .coordination = Coordination::witness},
           Variant{.mode = Mode::async, .stores = 2, .coordination = Coordination::witness}),
    PrintToStringParamName());

TEST_P(SlowWitness, delays_no_request_once_the_lost_target_is_behind) {
  kill("b", Crash::power);
  wait(1s);
  EXPECT_LE(time_to_write("a"), 19s);
  // An `async` target may take over until it lacks `max_failover_lag` of writes.
  if (GetParam().mode == Mode::async) {
    wait(FailoverConfig().max_lag + 1s);
    put("later");
  }
  EXPECT_TRUE(until([this] { return !state().member("b").is_in_sync(); }, 20s));
  for (int round = 0; round < 30; ++round) {
    const MonoTime begun = world_.mono_now();
    put(std::to_string(round));
    EXPECT_EQ(read(), std::to_string(round));
    ASSERT_LT(world_.mono_now() - begun, 500ms);
    wait(1s);
  }
}

TEST_P(SlowWitness, still_lets_the_target_take_over) {
  kill("a", Crash::power);
  EXPECT_LE(time_to_write("b"), 30s);
}

// With `degrade`, the primary drops an unreachable target, which then cannot take over.
class SlowAsyncWitness : public SlowWitness {};
INSTANTIATE_TEST_SUITE_P(
    , SlowAsyncWitness,
    Values(Variant{.mode = Mode::async, .stores = 2, .coordination = Coordination::witness}),
    PrintToStringParamName());

TEST_P(SlowAsyncWitness, delays_a_read_only_once_while_the_lost_target_could_take_over) {
  kill("b", Crash::power);
  wait(15s);
  ASSERT_TRUE(state().member("b").is_in_sync());
  for (const char* const target : {"/docs", "/docs/absent", "/docs/k?tagging", "/absent/k"}) {
    const MonoTime begun = world_.mono_now();
    EXPECT_LT(send_unjudged({"GET", target}).status, 500) << target;
    EXPECT_LT(world_.mono_now() - begun, 2 * cluster_.options().coordinator_delay) << target;
  }
}

TEST_P(SlowAsyncWitness, a_successor_waits_for_the_long_lease) {
  cluster_.network().cut("b", true);
  wait(8s);
  ASSERT_EQ(cluster_.serving(), 1U);
  node("a").reaches_etcd = false;
  cluster_.options().coordinator_delay = {};
  ASSERT_TRUE(until([this] { return cluster_.primary() == "b"; }));
  EXPECT_FALSE(node("a").group->is_serving());
}

TEST_P(SlowWitness, the_lease_is_short_again_when_the_heartbeats_resume) {
  cluster_.network().cut("b", true);
  wait(8s);
  cluster_.network().cut("b", false);
  wait(12s);
  cluster_.options().coordinator_delay = {};
  kill("a", Crash::power);
  // A new process cannot know the age of the last renewal, so it waits for the whole period.
  kill("b", Crash::process);
  restart("b");
  EXPECT_LE(time_to_write("b"), 8s);
}

class InheritedWrite : public MembersTest {};
INSTANTIATE_TEST_SUITE_P(, InheritedWrite, Values(Variant{.stores = 2}), PrintToStringParamName());

TEST_P(InheritedWrite, that_a_reader_has_seen_is_not_undone_by_the_return_of_the_former_primary) {
  put("old");
  settle();
  cluster_.set_stalled("a", true);
  start({Verb::put, "docs", "k", "", "only at b"});
  wait(300ms);
  kill("a", Crash::power);
  finish();
  cluster_.set_stalled("a", false);
  ASSERT_TRUE(until([this] { return cluster_.primary() == "b" && node("b").group->is_serving(); }));
  ASSERT_EQ(read(), "only at b");
  EXPECT_EQ(send({Verb::delete_bucket, "absent"}).error, "NoSuchBucket") << "needs no target";

  kill("b", Crash::power);
  restart("a");
  EXPECT_THAT(hold_at("a"), HasSubstr("no reachable store has caught up with the last primary"));
  restart("b");
  bring_back();
  EXPECT_EQ(read(), "only at b");
}

class InterruptedPut : public MembersTest {};
INSTANTIATE_TEST_SUITE_P(, InterruptedPut, Values(Variant{.mode = Mode::sync}),
                         PrintToStringParamName());

TEST_P(InterruptedPut, is_not_reported_as_refused_if_the_next_primary_has_it) {
  cluster_.set_stalled("b", true);
  start({Verb::put, "docs", "k", "", "interrupted"});
  ASSERT_TRUE(until_changed("c"));
  cluster_.set_away("a", true);
  for (const char* const store : {"b", "c"})
    cluster_.rejected(store)["docs/k"] = Code::invalid_argument;
  wait(1s);
  cluster_.set_stalled("b", false);
  EXPECT_NE(finish().status, Status::refused);
  EXPECT_EQ(read(), "interrupted");
}

class AsyncSites : public MembersTest {};
INSTANTIATE_TEST_SUITE_P(
    , AsyncSites,
    Values(Variant{.mode = Mode::async, .stores = 2, .coordination = Coordination::witness}),
    PrintToStringParamName());

TEST_P(AsyncSites, a_site_that_has_missed_over_a_minute_of_writes_does_not_promote_itself) {
  settle();  // otherwise, the restarted primary drops "b" to commit the bucket's creation
  kill("b", Crash::power);
  put("first");
  wait(61s);
  EXPECT_TRUE(state().member("b").is_in_sync());
  // The primary must not forget the lag.
  kill("a", Crash::process);
  restart("a");
  put("second");
  wait(2s);
  kill("a", Crash::power);
  restart("b");
  EXPECT_THAT(hold_at("b"), HasSubstr(kNoTargetInSync));
  EXPECT_EQ(cluster_.primary(), "a");
  restart("a");
  bring_back();
}

class WithoutCoordinator : public MembersTest {};
INSTANTIATE_TEST_SUITE_P(, WithoutCoordinator,
                         Values(Variant{
                             .stores = 2, .degrades = true, .coordination = Coordination::none}),
                         PrintToStringParamName());

TEST_P(WithoutCoordinator, a_write_that_was_acknowledged_alone_is_set_aside_by_a_manual_failover) {
  cluster_.network().cut("b", true);
  put("only at a");
  kill("a", Crash::power);
  EXPECT_THAT(hold_at("b"), HasSubstr("neither a witness nor etcd"));
  force_failover("b");
  must({Verb::put, "docs", "other", "", "at b"});
  restart("a");
  bring_back();
  EXPECT_NE(read(), "only at a");
  EXPECT_TRUE(is_set_aside("only at a"));
}

class ThreeSites : public MembersTest {};
INSTANTIATE_TEST_SUITE_P(
    , ThreeSites,
    Values(Variant{.degrades = true},
           Variant{.mode = Mode::sync, .degrades = true, .coordination = Coordination::witness}),
    PrintToStringParamName());

TEST_P(ThreeSites, a_target_that_was_lost_long_ago_does_not_block_a_failover) {
  kill("c", Crash::power);
  put("without c");
  EXPECT_TRUE(until([this] { return standing("c") == Standing::behind; }));
  kill("a", Crash::power);
  EXPECT_TRUE(until([this] { return cluster_.primary() == "b"; }));
  EXPECT_EQ(read(), "without c");
  restart("a");
  restart("c");
}

TEST_P(ThreeSites, a_stopping_primary_does_not_wait_for_the_long_polls_of_its_targets) {
  const MonoTime begun = world_.mono_now();
  run(cluster_.stop(node("a")));
  EXPECT_LT(world_.mono_now() - begun, 3s) << "simulated time";
  EXPECT_NE(cluster_.primary(), "a");
}

class Successor : public MembersTest {};
INSTANTIATE_TEST_SUITE_P(, Successor, Values(Variant(), Variant{.versioning = "Enabled"}),
                         PrintToStringParamName());

TEST_P(Successor, must_reach_the_other_targets_itself) {
  cluster_.network().block("b", "c", true);
  wait(10s);
  kill("a", Crash::power);
  EXPECT_LE(time_to_write("c"), 8s);
  EXPECT_EQ(cluster_.primary(), "c") << "b could not read a write that only c has acknowledged";
  cluster_.network().block("b", "c", false);
  restart("a");
}

TEST_P(Successor, denies_no_write_while_the_targets_are_cut_off_from_each_other) {
  const auto set_blocked = [this](bool is_blocked) {
    cluster_.network().block("b", "c", is_blocked);
    cluster_.network().block("c", "b", is_blocked);
  };
  set_blocked(true);
  for (const std::string absent : {"b", "c"}) {
    cluster_.network().block("a", absent, true);
    must({Verb::put, "docs", "not-at-" + absent, "", "acknowledged"});
    wait(1s);
    cluster_.network().block("a", absent, false);
    wait(5s);
  }
  cluster_.set_away("a", true);
  wait(30s);
  for (const std::string absent : {"b", "c"}) EXPECT_NE(read("not-at-" + absent), "NoSuchKey");
  set_blocked(false);
  EXPECT_LE(time_to_write("b"), 8s);
  for (const std::string absent : {"b", "c"}) EXPECT_EQ(read("not-at-" + absent), "acknowledged");
  cluster_.set_away("a", false);
}

class ResumedTarget : public MembersTest {};
INSTANTIATE_TEST_SUITE_P(, ResumedTarget, Values(Variant{.mode = Mode::sync, .stores = 2}),
                         PrintToStringParamName());

TEST_P(ResumedTarget, is_not_promoted_before_it_has_the_writes_of_its_pause) {
  ASSERT_TRUE(result_of(node("a").group->targets().pause(context_, "b")));
  put("during the pause");
  cluster_.network().cut("b", true);
  ASSERT_TRUE(result_of(node("a").group->targets().resume(context_, "b")));
  kill("a", Crash::power);
  EXPECT_THAT(hold_at("b"), HasSubstr(kNoTargetInSync));
  restart("a");
  bring_back();
}

class JoiningNode : public MembersTest {};
INSTANTIATE_TEST_SUITE_P(, JoiningNode, Values(Variant{.has_spare = true}),
                         PrintToStringParamName());

TEST_P(JoiningNode, acknowledges_nothing_that_a_node_with_the_old_config_could_miss) {
  const sim::Cluster::Names all{"a", "b", "c", "d"};
  ASSERT_TRUE(result_of(cluster_.reconfigure(node("d"), all)));
  ASSERT_TRUE(result_of(cluster_.reconfigure(node("c"), all)));
  restart("d");
  kill("a", Crash::process);
  ASSERT_TRUE(result_of(cluster_.reconfigure(node("a"), all)));
  restart("a");
  wait(20s);
  // "b" does not know "d", which is the only target that can acknowledge.
  for (const char* const store : {"b", "c"}) set_reachable(store, false);
  const bool is_acknowledged = try_put("a", "at a and d");
  kill("a", Crash::power);
  for (const char* const store : {"b", "c", "d"}) set_reachable(store, store != std::string("d"));
  wait(30s);
  const Response at_b = send({Verb::get, "docs", "k"}, "b");
  if (is_acknowledged) EXPECT_NE(at_b.error, "NoSuchKey");
  ASSERT_TRUE(result_of(cluster_.reconfigure(node("b"), all)));
  restart("a");
  set_reachable("d", true);
  bring_back();
  if (is_acknowledged) EXPECT_EQ(read(), "at a and d");
  EXPECT_EQ(standing("d"), Standing::in_sync);
}

class LeavingNode : public MembersTest {
 protected:
  /// Starts a switchover to "b", removes "b" while `set_delayed` holds up the switchover, and
  /// expects that "a" stays the primary.
  void remove_during_switchover(const std::function<void(bool)>& set_delayed) {
    settle();
    set_delayed(true);
    const MoveOptions options{.to = "b"};
    Result<MoveReport> moved;
    TaskGroup switchover(world_.executor());
    switchover.spawn(
        store_result(node("a").group->failover().move_primary(context_, options), moved));
    wait(1s);
    cluster_.options().coordinator_delay = {};  // only the pending request stays slow
    for (const std::string store : {"a", "c"})
      EXPECT_TRUE(result_of(cluster_.reconfigure(node(store), {"a", "c"})));
    wait(4s);
    set_delayed(false);
    run(switchover.join());
    finish();
    ASSERT_FALSE(moved);
    EXPECT_EQ(cluster_.primary(), "a");
    EXPECT_TRUE(try_put("c", "without b"));
  }
};
INSTANTIATE_TEST_SUITE_P(, LeavingNode,
                         Values(Variant{.mode = Mode::sync, .coordination = Coordination::witness}),
                         PrintToStringParamName());

TEST_P(LeavingNode, is_not_promoted_if_it_leaves_while_it_catches_up) {
  remove_during_switchover([this](bool is_delayed) {
    cluster_.set_stalled("b", is_delayed);
    if (!is_delayed) return;
    start({Verb::put, "docs", "other", "", "delays the switchover"});
    ASSERT_TRUE(until_changed("a"));
  });
}

TEST_P(LeavingNode, is_not_promoted_if_it_leaves_during_the_request_to_the_coordinator) {
  remove_during_switchover(
      [this](bool is_delayed) { cluster_.options().coordinator_delay = is_delayed ? 2500ms : 0s; });
}

class ReplacedTarget : public MembersTest {};
INSTANTIATE_TEST_SUITE_P(
    , ReplacedTarget,
    Values(Variant{.mode = Mode::sync, .stores = 2, .has_node_per_store = false, .has_spare = true},
           Variant{.stores = 2, .has_node_per_store = false, .degrades = true, .has_spare = true},
           Variant{
               .mode = Mode::async, .stores = 2, .has_node_per_store = false, .has_spare = true}),
    PrintToStringParamName());

TEST_P(ReplacedTarget, is_not_dropped_while_it_is_being_promoted) {
  cluster_.set_stalled("d", true);
  ASSERT_TRUE(result_of(cluster_.reconfigure(node("a"), {"a", "d"})));
  const MoveOptions options{.to = "b"};
  Result<MoveReport> moved;
  TaskGroup switchover(world_.executor());
  switchover.spawn(
      store_result(node("a").group->failover().move_primary(context_, options), moved));
  cluster_.set_stalled("d", false);
  run(switchover.join());
  wait(10s);
  EXPECT_EQ(cluster_.primary(), moved ? "b" : "a");
  put("afterwards");
  for (const std::string& store : {cluster_.primary(), std::string("d")})
    EXPECT_TRUE(installs(store, "docs/k", "afterwards"));
}

TEST_P(ReplacedTarget, stays_until_its_replacement_is_complete) {
  const auto has_b = [this] { return sim::has_store(status(), "b"); };
  put("old");
  cluster_.set_stalled("d", true);
  ASSERT_TRUE(result_of(cluster_.reconfigure(node("a"), {"a", "d"})));
  wait(20s);
  put("new");
  EXPECT_TRUE(installs("b", "docs/k", "new"));
  cluster_.set_stalled("d", false);
  EXPECT_TRUE(until([&] { return !has_b(); }));
  EXPECT_TRUE(installs("d", "docs/k", "new"));
}

}  // namespace
}  // namespace godwit::swarm
