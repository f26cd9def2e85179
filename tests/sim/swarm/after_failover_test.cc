// What follows a failover: alerts only for writes that may have been acknowledged, and a failback.

#include <gmock/gmock.h>

#include <algorithm>

#include "sim/swarm/script_fixture.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;
using testing::PrintToStringParamName;
using testing::Values;

const Variant kTwoSites{.stores = 2, .degrades = true, .coordination = Coordination::witness};

class AfterFailover : public ScriptedTest {
 protected:
  /// Returns the number of conflicts in the status and the metrics of all nodes.
  std::uint64_t conflict_alerts() {
    wait(cluster_.options().timeouts.health_check_interval + 1s);
    std::uint64_t alerts = 0;
    for (const sim::Cluster::Node& each : cluster_.nodes())
      alerts += each.replicas().status().conflicts + each.replicas().status().set_aside +
                each.replicas().metrics().conflicts_detected;
    return alerts;
  }
  /// Returns true if the last failover is known to have lost nothing.
  bool is_lossless() {
    bool verdict = false;
    for (const Incident& each : status().incidents) {
      if (each.kind == IncidentKind::failover) verdict = each.is_lossless;
    }
    return verdict;
  }
};

class CleanFailover : public AfterFailover {
 protected:
  void expect_quiet_return() {
    EXPECT_TRUE(until([this] { return is_lossless(); }));
    bring_back();
    EXPECT_EQ(conflict_alerts(), 0U);
    for (const auto& [time, message] : cluster_.moves())
      EXPECT_THAT(message, testing::Not(HasSubstr("at risk")));
  }
};
INSTANTIATE_TEST_SUITE_P(, CleanFailover,
                         Values(kTwoSites,
                                Variant{.stores = 2, .versioning = "Enabled", .degrades = true},
                                Variant{.mode = Mode::sync}, Variant{.stages_bodies = true},
                                Variant{.has_node_per_store = false}),
                         PrintToStringParamName());

TEST_P(CleanFailover, the_rollback_of_a_failed_put_raises_no_alert) {
  put("old");
  settle();
  interrupt({Verb::put, "docs", "k", "", "failed"});
  expect_quiet_return();
  EXPECT_EQ(read(), "old");
}

TEST_P(CleanFailover, a_failed_put_that_the_client_repeats_raises_no_alert) {
  settle();
  interrupt({Verb::put, "docs", "k", "", "failed"});
  put("repeated");
  expect_quiet_return();
  EXPECT_EQ(read(), "repeated");
}

class CleanFailoverWithKeptVersions : public CleanFailover {
 protected:
  CleanFailoverWithKeptVersions() { cluster_.options().keep_versions = 24h; }
};
INSTANTIATE_TEST_SUITE_P(, CleanFailoverWithKeptVersions,
                         Values(Variant{.stores = 2, .versioning = "Suspended", .degrades = true}),
                         PrintToStringParamName());

TEST_P(CleanFailoverWithKeptVersions, a_version_that_both_primaries_have_kept_raises_no_alert) {
  put("old");
  settle();
  interrupt({Verb::put, "docs", "k", "", "failed"});  // "a" keeps the old version for operators
  must({Verb::set_versioning, "docs", "", "", "Enabled"});
  put("new");  // "b" keeps it for tenants
  expect_quiet_return();
  must({Verb::get_version, "docs", "k", "null"});
}

class RefusedKeptVersion : public CleanFailoverWithKeptVersions {};
INSTANTIATE_TEST_SUITE_P(, RefusedKeptVersion, Values(Variant{.stages_bodies = true}),
                         PrintToStringParamName());

TEST_P(RefusedKeptVersion, needs_no_review_if_the_new_primary_has_a_hole_for_it) {
  refuse_bodies("b", "docs/k", Code::invalid_argument);
  put("old");
  wait(20s);
  interrupt({Verb::put, "docs", "k", "", "failed"});  // "a" keeps the old version
  ASSERT_EQ(cluster_.primary(), "b");
  cluster_.rejected("b").erase("docs/k");
  must({Verb::remove, "docs", "k"});
  wait(10s);
  reconnect_all();
  wait(30s);
  cluster_.rejected("b").clear();
  bring_back();
  EXPECT_FALSE(is_set_aside("old"));
  EXPECT_EQ(read(), "NoSuchKey");
}

/// The second primary fails before its target holds a commit of the first.
class InheritedCommit : public AfterFailover {
 protected:
  void promote_b_with_an_inherited_commit() {
    settle();
    refuse_bodies("c", "docs/inherited", Code::unavailable);
    must({Verb::put, "docs", "inherited", "", "committed"});
    fail_over();
    ASSERT_EQ(cluster_.primary(), "b");
    ASSERT_TRUE(
        until([this] { return send({Verb::put, "docs", "k", "", "old"}).status == Status::ok; }));
    wait(2s);
  }
  void fail_put_at_b(const std::string& content) {
    set_reachable("b", false);
    EXPECT_NE(send({Verb::put, "docs", "k", "", content}, "b").status, Status::ok);
  }
  void promote_c() {
    cluster_.rejected("c").clear();
    set_reachable("a", true);
    wait(3s);
    force_failover("c");
    ASSERT_FALSE(state().is_forced);
  }
};
INSTANTIATE_TEST_SUITE_P(, InheritedCommit,
                         Values(Variant{.stages_bodies = true},
                                Variant{.versioning = "Enabled", .stages_bodies = true}),
                         PrintToStringParamName());

TEST_P(InheritedCommit, a_failed_put_of_the_second_primary_raises_no_alert) {
  promote_b_with_an_inherited_commit();
  fail_put_at_b("failed");
  promote_c();
  bring_back();
  EXPECT_EQ(conflict_alerts(), 0U);
  EXPECT_EQ(read(), "old");
  EXPECT_EQ(read("inherited"), "committed");
}

class DivergedSuccessor : public AfterFailover {};
INSTANTIATE_TEST_SUITE_P(
    , DivergedSuccessor,
    Values(Variant{.mode = Mode::async},
           Variant{.mode = Mode::async, .stores = 2, .coordination = Coordination::witness},
           kTwoSites),
    PrintToStringParamName());

TEST_P(DivergedSuccessor, does_not_mix_its_lost_writes_with_those_of_a_later_epoch) {
  put("old");
  settle();
  set_reachable("b", false);
  if (GetParam().stores > 2) set_reachable("c", false);
  put("only at a");
  isolate_only_a();
  force_failover("b");
  must({Verb::put, "docs", "later", "", "of b"});
  cluster_.rejected("a")[".godwit/log/"] = Code::unavailable;  // delays the rollback
  set_reachable("a", true);
  wait(10s);
  isolate_targets();
  cluster_.rejected("a").clear();
  force_failover("a");
  bring_back();
  EXPECT_EQ(read(), "only at a");
  EXPECT_EQ(read("later"), "NoSuchKey");
  EXPECT_TRUE(is_set_aside("of b"));
}

class UncopiedKey : public AfterFailover {};
INSTANTIATE_TEST_SUITE_P(, UncopiedKey,
                         Values(Variant{.stages_bodies = true},
                                Variant{.versioning = "Enabled", .stages_bodies = true}),
                         PrintToStringParamName());

TEST_P(UncopiedKey, does_not_blame_the_client_if_the_new_primary_cannot_copy_the_key) {
  put("old");
  settle();
  refuse_bodies("b", "docs/k", Code::throttled);
  put("only at a and c");
  isolate_only_a();
  request_failover("b");
  cluster_.rejected("b") = {{"", Code::invalid_argument}};
  EXPECT_THAT(send_unjudged({"GET", "/docs/k"}).status, testing::AnyOf(200U, 503U));
  cluster_.rejected("b").clear();
  bring_back();
  EXPECT_EQ(read(), "only at a and c");
}

class LossyFailover : public AfterFailover {};
INSTANTIATE_TEST_SUITE_P(
    , LossyFailover,
    Values(kTwoSites, Variant{.mode = Mode::async, .stores = 2},
           Variant{.stores = 2, .degrades = true, .coordination = Coordination::none}),
    PrintToStringParamName());

TEST_P(LossyFailover, an_acknowledged_write_that_loses_raises_an_alert) {
  settle();
  isolate_targets();
  put("acknowledged");
  isolate_only_a();
  wait(5s);
  force_failover("b");
  put("later");
  wait(2s);
  EXPECT_FALSE(is_lossless());
  bring_back();
  EXPECT_GT(conflict_alerts(), 0U);
}

class WritePause : public AfterFailover {
 protected:
  WritePause() { cluster_.options().tuning.pause_after_loss.reset(); }

  std::string put_unjudged() { return send_unjudged({"PUT", "/docs/index", "later"}).summary(); }
};
INSTANTIATE_TEST_SUITE_P(, WritePause, Values(Variant{.mode = Mode::async}, Variant{}),
                         PrintToStringParamName());

TEST_P(WritePause, follows_only_a_failover_that_may_have_lost_writes) {
  put("old");
  settle();
  interrupt({Verb::put, "docs", "k", "", "lost"});
  EXPECT_EQ(read(), "old");
  if (GetParam().mode == Mode::async) {
    EXPECT_EQ(put_unjudged(), "403 AccessDenied");
    EXPECT_TRUE(status().writes_paused_until);
    wait(FailoverConfig().write_pause);
  }
  EXPECT_EQ(put_unjudged(), "200");
}

class AutomaticFailback : public AfterFailover {
 protected:
  static constexpr Duration kCooldown = 20s;

  AutomaticFailback() {
    cluster_.options().failover = {
        .cooldown = kCooldown, .max_per_day = 3, .failback = Failback::automatic};
  }

  /// Replaces "a" by a failover, and returns as soon as that store is in sync again.
  void lose_and_recover() {
    isolate_only_a();
    EXPECT_TRUE(until([this] { return cluster_.primary() != "a"; }));
    put(std::to_string(++writes_));
    reconnect_all();
    EXPECT_TRUE(until([this] { return standing("a") == Standing::in_sync; }));
  }
  bool fails_back_within(Duration limit) {
    return until([this] { return cluster_.primary() == "a"; }, limit);
  }
  void expect_failback_after(Duration delay) {
    EXPECT_FALSE(fails_back_within(delay - 1s));
    EXPECT_TRUE(fails_back_within(10s));
    EXPECT_EQ(read(), std::to_string(writes_));
    settle();
  }
  void switch_over(const std::string& to) {
    const MoveOptions options{.to = to};
    const auto moved = move_primary("a", options);
    EXPECT_TRUE(moved) << moved.error().to_string();
  }
  void restart_all() {
    std::vector<std::string> names;
    for (const sim::Cluster::Node& each : cluster_.nodes()) names.push_back(each.name);
    restart_in_place(names, Crash::power);
  }

  int writes_ = 0;
};
INSTANTIATE_TEST_SUITE_P(, AutomaticFailback,
                         Values(kTwoSites,
                                Variant{.mode = Mode::async, .has_node_per_store = false}),
                         PrintToStringParamName());

TEST_P(AutomaticFailback, a_relapse_doubles_the_wait_and_only_failovers_count_toward_the_limit) {
  lose_and_recover();
  expect_failback_after(kCooldown);
  lose_and_recover();
  restart_all();
  expect_failback_after(2 * kCooldown);
  lose_and_recover();
  EXPECT_FALSE(fails_back_within(5 * kCooldown)) << "no failover would be left for a relapse";
  EXPECT_THAT(status().failback.value_or(PendingFailback()).obstacle, HasSubstr("3 failovers"));
}

TEST_P(AutomaticFailback, a_pause_postpones_the_failback) {
  lose_and_recover();
  ASSERT_TRUE(result_of(node("a").group->failover().pause_failover(context_)));
  EXPECT_FALSE(fails_back_within(2 * kCooldown));
  ASSERT_TRUE(result_of(node("a").group->failover().resume_failover(context_)));
  EXPECT_TRUE(fails_back_within(kCooldown + 10s));
}

TEST_P(AutomaticFailback, an_operators_switchover_stays_even_after_a_restart) {
  switch_over("b");
  settle();
  restart_all();
  EXPECT_FALSE(fails_back_within(2 * kCooldown));
  EXPECT_FALSE(status().failback);
}

TEST_P(AutomaticFailback, a_switchover_to_the_current_primary_cancels_the_failback) {
  lose_and_recover();
  EXPECT_TRUE(status().failback);
  switch_over(cluster_.primary());
  EXPECT_FALSE(fails_back_within(2 * kCooldown));
}

TEST_P(AutomaticFailback, a_new_configured_primary_cancels_the_failback) {
  lose_and_recover();
  primary_node().group->failover().set_configured_primary(cluster_.primary());
  EXPECT_FALSE(fails_back_within(2 * kCooldown));
}

class FailbackBetweenNodes : public AutomaticFailback {};
INSTANTIATE_TEST_SUITE_P(, FailbackBetweenNodes, Values(Variant{}), PrintToStringParamName());

TEST_P(FailbackBetweenNodes, a_restarted_node_gets_its_role_back_after_an_uninterrupted_wait) {
  put("0");
  run(cluster_.stop(node("a")));
  run(cluster_.start(node("a")));
  EXPECT_FALSE(fails_back_within(kCooldown / 2));
  isolate_only_a();
  wait(6s);
  reconnect_all();
  expect_failback_after(kCooldown);
  EXPECT_TRUE(cluster_.promotions().empty());
}

}  // namespace
}  // namespace godwit::swarm
