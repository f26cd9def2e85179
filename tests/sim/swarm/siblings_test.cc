// Two nodes, "a" and "b", one of which also serves the store "c".

#include <gmock/gmock.h>

#include "sim/swarm/script_fixture.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

class SiblingsTest : public ScriptedTest {
 protected:
  void lose_node(const std::string& name) { run(cluster_.kill(node(name), Crash::power)); }
  void start_node(const std::string& name) { run(cluster_.start(node(name))); }
  [[nodiscard]] bool becomes_primary(const std::string& store) {
    return until([&] { return node(store).state()->primary == store; }, 10s);
  }
};

Variant with_c_at(const std::string& host, Variant variant = {.degrades = true}) {
  variant.host = host;
  variant.coordination = Coordination::witness;
  return variant;
}

class AnySibling : public SiblingsTest {};
INSTANTIATE_TEST_SUITE_P(, AnySibling,
                         testing::Values(with_c_at("a"),
                                         with_c_at("a", {.mode = Mode::sync, .degrades = true}),
                                         with_c_at("a", {.mode = Mode::async}),
                                         with_c_at("b", {.degrades = true, .has_vault = true})),
                         testing::PrintToStringParamName());

TEST_P(AnySibling, the_group_survives_the_loss_of_each_node_in_turn) {
  for (const std::string lost : {"a", "b"}) {
    put("before the loss of " + lost);
    if (GetParam().mode == Mode::async) settle();
    lose_node(lost);
    ASSERT_TRUE(until([&] { return primary_node().name != lost; }, 8s));
    EXPECT_EQ(read(), "before the loss of " + lost);
    put("without " + lost);
    start_node(lost);
    settle();
    EXPECT_TRUE(holds("c", "docs/k", "without " + lost));
  }
}

TEST_P(AnySibling, a_store_that_no_write_waits_for_keeps_a_state_that_the_primary_had) {
  put("names nothing");
  settle();
  refuse_bodies("c", "docs/pack", Code::throttled);
  must({Verb::put, "docs", "pack", "", "data+100000"});
  put("names the pack");
  wait(5s);
  EXPECT_TRUE(holds("c", "docs/k", "names nothing"));
  cluster_.rejected("c").clear();
  settle();
  EXPECT_TRUE(holds("c", "docs/k", "names the pack"));
}

TEST_P(AnySibling, a_stopping_node_hands_over_to_the_other_node) {
  run(cluster_.stop(node("a")));
  EXPECT_EQ(cluster_.primary(), "b");
}

class LostSibling : public SiblingsTest {};
INSTANTIATE_TEST_SUITE_P(, LostSibling,
                         testing::Values(with_c_at("a", {.mode = Mode::sync, .has_spare = true})),
                         testing::PrintToStringParamName());

TEST_P(LostSibling, holds_up_no_write_after_the_failover_from_its_node) {
  for (const char* const name : {"d", "a", "b"})
    ASSERT_TRUE(result_of(cluster_.reconfigure(node(name), {"a", "b", "c", "d"})));
  start_node("d");
  ASSERT_TRUE(until([&] { return standing("d") == Standing::in_sync; }));
  put("before");
  settle();
  lose_node("a");
  ASSERT_TRUE(until([&] { return primary_node().name != "a"; }, 8s));
  put("after");
  start_node("a");
  settle();
  EXPECT_TRUE(holds("c", "docs/k", "after"));
}

class ReturningSibling : public SiblingsTest {};
INSTANTIATE_TEST_SUITE_P(, ReturningSibling, testing::Values(with_c_at("a")),
                         testing::PrintToStringParamName());

TEST_P(ReturningSibling, undoes_a_failed_write_once_it_has_the_new_primarys_bodies) {
  put("old");
  settle();
  set_reachable("a", false);
  EXPECT_NE(send({Verb::put, "docs", "k", "", "failed"}, "a").status, Status::ok);
  ASSERT_TRUE(becomes_primary("b"));
  must({Verb::put, "docs", "next", "", "precedes the delete+100000"});
  must({Verb::remove, "docs", "k"});
  refuse_bodies("c", "docs/next", Code::throttled);
  reconnect_all();
  wait(20s);
  cluster_.rejected("c").clear();
  bring_back();
  EXPECT_FALSE(holds("c", "docs/k", "failed"));
  EXPECT_FALSE(holds("c", "docs/k", "old"));
}

class TwoDisks : public SiblingsTest {};
INSTANTIATE_TEST_SUITE_P(, TwoDisks, testing::Values(with_c_at("a"), with_c_at("a", {})),
                         testing::PrintToStringParamName());

TEST_P(TwoDisks, a_write_that_reaches_only_the_sibling_fails_and_needs_no_review) {
  put("committed");
  set_reachable("a", false);
  EXPECT_NE(send({Verb::put, "docs", "k", "", "failed"}, "a").status, Status::ok);
  ASSERT_TRUE(becomes_primary("b"));
  bring_back();
  EXPECT_EQ(read(), "committed");
  EXPECT_TRUE(holds("c", "docs/k", "committed"));
  EXPECT_EQ(status().set_aside + status().conflicts, 0U);
}

TEST_P(TwoDisks, the_second_disk_acknowledges_after_the_first_has_failed) {
  cluster_.set_away("a", true);
  ASSERT_TRUE(becomes_primary("b"));
  ASSERT_TRUE(until([&] { return state().member("c").is_in_sync(); }));
  put("two copies");
  EXPECT_TRUE(installs("c", "docs/k", "two copies"));
  const MoveOptions back{.to = "c"};
  ASSERT_TRUE(move_primary(cluster_.primary(), back));
  ASSERT_TRUE(becomes_primary("c"));
  put("at home");
  EXPECT_TRUE(installs("b", "docs/k", "at home"));
}

TEST_P(TwoDisks, a_sibling_that_an_operator_promotes_reads_the_commits_from_the_other_node) {
  cluster_.rejected("c")[".godwit/log/"] = Code::unavailable;
  put("committed");
  cluster_.set_away("a", true);
  cluster_.rejected("c").clear();
  force_failover("c");
  EXPECT_FALSE(state().is_forced);
  EXPECT_TRUE(until([&] { return read() == "committed"; }));
}

class TwoDisksAlone : public SiblingsTest {};
INSTANTIATE_TEST_SUITE_P(, TwoDisksAlone, testing::Values(with_c_at("a")),
                         testing::PrintToStringParamName());

TEST_P(TwoDisksAlone, only_a_forced_failover_promotes_the_sibling) {
  lose_node("b");
  put("one copy");
  EXPECT_EQ(status().copies_written, 1U);
  wait(1s);
  cluster_.set_away("a", true);
  wait(30s);  // No call fails, so only the regular check notices the loss.
  EXPECT_FALSE(becomes_primary("c"));
  EXPECT_THAT(status().failover_hold.value_or(FailoverHold()).why,
              testing::HasSubstr("no reachable target is known to be in sync"));
  force_failover("c");
  EXPECT_TRUE(state().is_forced);
  EXPECT_EQ(read(), "one copy");
}

class RemoteVault : public SiblingsTest {};
INSTANTIATE_TEST_SUITE_P(, RemoteVault,
                         testing::Values(with_c_at("b", {.degrades = true, .has_vault = true})),
                         testing::PrintToStringParamName());

TEST_P(RemoteVault, requests_do_not_wait_for_the_witness_once_the_other_site_is_behind) {
  lose_node("b");
  put("one copy");
  EXPECT_EQ(read(), "one copy");  // The read preference may first try the lost site.
  const MonoTime begun = world_.mono_now();
  EXPECT_EQ(read(), "one copy");
  EXPECT_LT(world_.mono_now() - begun, cluster_.options().round_trip);
}

}  // namespace
}  // namespace godwit::swarm
