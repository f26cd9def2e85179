// A primary that stops without a handover. No failover may lose its acknowledged writes.

#include <gmock/gmock.h>

#include "sim/swarm/script_fixture.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;
using testing::PrintToStringParamName;
using testing::Values;

class PlannedStopTest : public ScriptedTest {
 protected:
  PlannedStopTest() { cluster_.options().tuning.max_inline_size = 0; }
  void SetUp() override {
    ScriptedTest::SetUp();
    put("old");
    settle();
  }
  void stop(const std::string& store) { run(cluster_.stop(node(store))); }
  void restart(const std::string& store) { run(cluster_.start(node(store))); }
  /// Makes the targets' copies of all bodies fail, although their stores pass all checks.
  void delay_copies() {
    for (const std::string store : {"b", "c"}) refuse_bodies(store, "docs/", Code::throttled);
  }
  void resume_copies() {
    for (const std::string store : {"b", "c"}) cluster_.rejected(store).clear();
  }
  /// Waits long enough for a failover, and restarts the primary's node.
  void expect_no_failover() {
    wait(30s);
    EXPECT_EQ(cluster_.primary(), "a");
    restart("a");
    settle();
  }
  void expect_failover() {
    EXPECT_TRUE(until([this] { return cluster_.primary() != "a"; }, 20s));
  }
  /// Writes "docs/new" in a weaker mode than the group's.
  void put_without_waiting(const std::string& content) {
    MemoryBody body(content);
    const transfer::Incoming incoming{.body = &body, .size = content.size()};
    const Context context(*node("a").world);
    ASSERT_TRUE(
        result_of(node("a").replicas().put(context, "docs/new", incoming, {.mode = Mode::async})));
  }
};

class PlannedStop : public PlannedStopTest {};
INSTANTIATE_TEST_SUITE_P(
    , PlannedStop,
    Values(Variant{.mode = Mode::async, .stores = 2, .coordination = Coordination::witness},
           Variant{.mode = Mode::async, .stores = 2, .versioning = "Enabled"},
           Variant{.mode = Mode::async}),
    PrintToStringParamName());

TEST_P(PlannedStop, lagging_targets_do_not_take_over_until_they_have_caught_up) {
  delay_copies();
  must({Verb::put, "docs", "new", "", "backlog"});
  put("acknowledged");
  stop("a");
  resume_copies();
  expect_no_failover();
  EXPECT_EQ(read("new"), "backlog");
  EXPECT_EQ(read(), "acknowledged");

  run(cluster_.kill(node("a"), Crash::power));
  expect_failover();
  EXPECT_EQ(read(), "acknowledged");
}

TEST_P(PlannedStop, targets_that_were_down_do_not_take_over_when_they_start_first) {
  for (const std::string& store : cluster_.options().stores) {
    if (store != "a") stop(store);
  }
  put("acknowledged");
  stop("a");
  for (const std::string& store : cluster_.options().stores) {
    if (store != "a") restart(store);
  }
  expect_no_failover();
  EXPECT_EQ(read(), "acknowledged");
}

TEST_P(PlannedStop, a_kill_during_the_drain_loses_nothing) {
  node("a").group->shutdown().begin();
  delay_copies();
  put("acknowledged");
  wait(1s);
  run(cluster_.kill(node("a"), Crash::process));
  resume_copies();
  expect_no_failover();
  EXPECT_EQ(read(), "acknowledged");
}

TEST_P(PlannedStop, the_targets_record_the_stop_if_the_coordinator_was_unreachable) {
  for (auto& each : cluster_.nodes()) each.reaches_etcd = false;
  delay_copies();
  put("acknowledged");
  stop("a");
  resume_copies();
  for (auto& each : cluster_.nodes()) each.reaches_etcd = true;
  wait(20s);
  for (auto& each : cluster_.nodes()) {
    if (each.is_up) run(cluster_.kill(each, Crash::process));
  }
  restart("b");
  if (GetParam().stores > 2) restart("c");
  expect_no_failover();
  EXPECT_EQ(read(), "acknowledged");
}

TEST_P(PlannedStop, a_daemon_that_returns_before_its_store_is_not_replaced) {
  delay_copies();
  put("acknowledged");
  stop("a");
  restart("a");
  cluster_.set_away("a", true);
  wait(30s);
  EXPECT_EQ(cluster_.primary(), "a");
  cluster_.set_away("a", false);
  resume_copies();
  settle();
  EXPECT_EQ(read(), "acknowledged");
}

TEST_P(PlannedStop, a_target_that_lacks_nothing_still_takes_over) {
  stop("b");
  if (GetParam().stores > 2) stop("c");
  stop("a");
  restart("b");
  if (GetParam().stores > 2) restart("c");
  expect_failover();
  EXPECT_EQ(read(), "old");
}

TEST_P(PlannedStop, an_operator_can_promote_a_lagging_target) {
  delay_copies();
  must({Verb::put, "docs", "new", "", "backlog"});
  stop("a");
  resume_copies();
  force_failover("b");
  restart("a");
  bring_back();
  EXPECT_TRUE(is_set_aside("backlog"));
}

class PlannedStopWithCommits : public PlannedStopTest {};
INSTANTIATE_TEST_SUITE_P(, PlannedStopWithCommits,
                         Values(Variant(), Variant{.mode = Mode::sync},
                                Variant{.mode = Mode::sync, .stores = 2},
                                Variant{.mode = Mode::sync,
                                        .stores = 2,
                                        .degrades = true,
                                        .coordination = Coordination::witness}),
                         PrintToStringParamName());

TEST_P(PlannedStopWithCommits, keeps_a_write_that_has_asked_for_a_weaker_mode) {
  delay_copies();
  put_without_waiting("acknowledged");
  stop("a");
  resume_copies();
  expect_no_failover();
  EXPECT_TRUE(installs("b", "docs/new", "acknowledged", 2min));
}

TEST_P(PlannedStopWithCommits, keeps_a_weaker_write_of_an_earlier_process) {
  delay_copies();
  put_without_waiting("acknowledged");
  restart_in_place({"a"}, Crash::process);
  wait(5s);
  ASSERT_EQ(cluster_.primary(), "a");
  stop("a");
  resume_copies();
  expect_no_failover();
  EXPECT_TRUE(installs("b", "docs/new", "acknowledged", 2min));
}

TEST_P(PlannedStopWithCommits, a_lasting_hole_prevents_no_failover_once_the_stop_is_over) {
  for (const std::string store : {"b", "c"})
    refuse_bodies(store, "docs/new", Code::permission_denied);
  put_without_waiting("refused");
  stop("a");
  restart("a");
  wait(2min);
  set_reachable("a", false);
  expect_failover();
  resume_copies();
  reconnect_all();
}

TEST_P(PlannedStopWithCommits, keeps_a_weaker_write_that_arrives_during_a_drain_that_is_killed) {
  node("a").group->shutdown().begin();
  delay_copies();
  put_without_waiting("acknowledged");
  wait(1s);
  run(cluster_.kill(node("a"), Crash::process));
  resume_copies();
  expect_no_failover();
  EXPECT_TRUE(installs("b", "docs/new", "acknowledged", 2min));

  EXPECT_TRUE(until([this] { return !node("b").state()->veto.is_set; }));
  run(cluster_.kill(node("a"), Crash::process));
  expect_failover();
}

TEST_P(PlannedStopWithCommits, a_kill_during_the_drain_leaves_the_targets_ready_to_take_over) {
  node("a").group->shutdown().begin();
  put("committed");
  wait(1s);
  run(cluster_.kill(node("a"), Crash::process));
  expect_failover();
}

class PlannedStopAfterFailedWrite : public PlannedStopTest {};
INSTANTIATE_TEST_SUITE_P(, PlannedStopAfterFailedWrite, Values(Variant()),
                         PrintToStringParamName());

TEST_P(PlannedStopAfterFailedWrite, leaves_the_targets_ready_to_take_over) {
  put_without_waiting("replicated");
  settle();
  delay_copies();
  EXPECT_NE(send({Verb::put, "docs", "k", "", "failed"}).status, Status::ok);
  stop("a");
  resume_copies();
  expect_failover();
}

class PlannedStopOfOneNode : public PlannedStopTest {};
INSTANTIATE_TEST_SUITE_P(, PlannedStopOfOneNode,
                         Values(Variant{.mode = Mode::async, .has_node_per_store = false}),
                         PrintToStringParamName());

TEST_P(PlannedStopOfOneNode, resumes_the_replication_at_the_next_start) {
  delay_copies();
  put("acknowledged");
  stop("a");
  resume_copies();
  restart("a");
  settle();
  EXPECT_EQ(read(), "acknowledged");
  EXPECT_TRUE(holds("b", "docs/k", "acknowledged"));
}

}  // namespace
}  // namespace godwit::swarm
