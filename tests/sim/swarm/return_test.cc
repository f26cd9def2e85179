// A returning store never changes the group's state, and no acknowledged body is lost.

#include <gmock/gmock.h>

#include "sim/swarm/script_fixture.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

class LossyReturn : public ScriptedTest {
 protected:
  void replace_primary() {
    wait(1s);
    isolate_only_a();
    force_failover("b");
  }
};
INSTANTIATE_TEST_SUITE_P(, LossyReturn,
                         testing::Values(Variant{.mode = Mode::async},
                                         Variant{Mode::async, 2, false, "Enabled"},
                                         Variant{.stores = 2, .degrades = true}),
                         testing::PrintToStringParamName());

TEST_P(LossyReturn, neither_deletes_the_data_of_a_new_backup_nor_splices_two_logs) {
  put("pack");
  settle();
  isolate_targets();
  must({Verb::put, "docs", "log1", "", "first of a"});
  must({Verb::put, "docs", "log2", "", "second of a"});
  must({Verb::remove, "docs", "k"});
  replace_primary();
  ASSERT_EQ(read(), "pack");
  must({Verb::put, "docs", "log1", "", "first of b"});
  bring_back();
  EXPECT_EQ(read(), "pack");
  EXPECT_EQ(read("log1"), "first of b");
  EXPECT_EQ(read("log2"), "NoSuchKey");
  EXPECT_TRUE(holds("a", "docs/k", "pack"));
  EXPECT_TRUE(is_set_aside("first of a"));
  EXPECT_TRUE(is_set_aside("second of a"));
}

class FastClock : public LossyReturn {};
INSTANTIATE_TEST_SUITE_P(, FastClock, testing::Values(Variant{Mode::async, 2, true, "Enabled"}),
                         testing::PrintToStringParamName());

TEST_P(FastClock, versions_are_ordered_by_epoch_before_time) {
  node("a").world->set_clock_error(5min);
  const std::string first = put("first");
  settle();
  isolate_targets();
  node("a").world->set_clock_error(10min);
  put("second");
  replace_primary();
  const std::string third = put("third");
  bring_back();
  EXPECT_EQ(read(), "third");
  EXPECT_THAT(must({Verb::list_versions, "docs", "k"}).versions,
              testing::ElementsAre(testing::Field(&ShownVersion::id, third),
                                   testing::Field(&ShownVersion::id, first)));
}

/// Commits a put on "a" and "c", and promotes "b" while both are unreachable.
class ForcedTakeover : public ScriptedTest {
 protected:
  void SetUp() override {
    ScriptedTest::SetUp();
    put("old");
    settle();
    set_reachable("b", false);
    put("committed");
    for (const char* const store : {"a", "c"}) run(cluster_.kill(node(store), Crash::process));
    wait(10s);
    set_reachable("b", true);
    force_failover("b");
    ASSERT_TRUE(holds("b", "docs/k", "old"));
  }
  void rejoin(const std::string& store) {
    run(cluster_.start(node(store)));
    EXPECT_TRUE(until([&] { return standing(store) == Standing::in_sync; }));
  }
};
INSTANTIATE_TEST_SUITE_P(, ForcedTakeover,
                         testing::Values(Variant{.degrades = true},
                                         Variant{.versioning = "Enabled", .degrades = true}),
                         testing::PrintToStringParamName());

TEST_P(ForcedTakeover, the_former_primary_brings_the_commit_of_a_target_that_never_returns) {
  rejoin("a");
  EXPECT_EQ(read(), "old");
  EXPECT_TRUE(is_set_aside("committed"));
  must({Verb::list_versions, "docs", "k"});
}

TEST_P(ForcedTakeover, a_restarted_primary_sets_aside_the_commits_of_a_target_that_fell_behind) {
  must({Verb::put, "docs", "other", "", "drops the target"});
  run(cluster_.kill(node("b"), Crash::power));
  run(cluster_.start(node("b")));
  wait(10s);
  rejoin("c");
  EXPECT_EQ(read(), "old");
  EXPECT_TRUE(is_set_aside("committed"));
}

class InterruptedReturn : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, InterruptedReturn,
                         testing::Values(Variant{.mode = Mode::async, .versioning = "Enabled"}),
                         testing::PrintToStringParamName());

TEST_P(InterruptedReturn, a_late_write_does_not_keep_the_version_from_the_archive) {
  put("old");
  settle();
  isolate_targets();
  put("acknowledged");
  cluster_.options().late = 1;  // The install lands at any time during the next minute.
  wait(1s);
  cluster_.options().late = 0;
  fail_over();
  put("successor");
  reconnect_all();
  wait(2min);
  bring_back();
  EXPECT_EQ(read(), "successor");
  EXPECT_TRUE(holds("a", "docs/k", "successor"));
  EXPECT_TRUE(is_set_aside("acknowledged"));
}

TEST_P(InterruptedReturn, the_next_primary_finishes_the_rollback) {
  put("old");
  settle();
  isolate_targets();
  put("older");
  put("newer");
  fail_over();
  wait(5s);
  const std::string second = cluster_.primary();
  reconnect_all();
  ASSERT_TRUE(until([this] { return is_set_aside("older"); }));
  run(cluster_.kill(node(second), Crash::process));
  ASSERT_TRUE(until([&] { return cluster_.primary() != second; }));
  wait(10s);
  EXPECT_EQ(read(), "old");
  run(cluster_.start(node(second)));
  bring_back();
  EXPECT_EQ(must({Verb::list_versions, "docs", "k"}).versions.size(), 1U);
  EXPECT_TRUE(is_set_aside("newer"));
}

class TwoFormerPrimaries : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, TwoFormerPrimaries,
                         testing::Values(Variant{.mode = Mode::async},
                                         Variant{.mode = Mode::async, .versioning = "Suspended"}),
                         testing::PrintToStringParamName());

TEST_P(TwoFormerPrimaries, the_puts_of_both_are_set_aside) {
  isolate_targets();
  put("first");
  isolate_only_a();
  force_failover("b");
  must({Verb::delete_bucket, "docs"});
  must({Verb::create_bucket, "docs"});
  const std::string& versioning = GetParam().versioning;
  if (!versioning.empty()) must({Verb::set_versioning, "docs", "", "", versioning});
  wait(40s);
  set_reachable("c", false);
  put("second");
  set_reachable("b", false);
  set_reachable("c", true);
  force_failover("c");
  set_reachable("a", true);
  wait(40s);
  bring_back();
  EXPECT_EQ(read(), "NoSuchKey");
  EXPECT_TRUE(is_set_aside("first"));
  EXPECT_TRUE(is_set_aside("second"));
}

class UnjudgedPut : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, UnjudgedPut,
                         testing::Values(Variant{.mode = Mode::async, .has_node_per_store = false}),
                         testing::PrintToStringParamName());

TEST_P(UnjudgedPut, is_not_passed_over_by_a_target_that_has_a_later_version) {
  settle();
  isolate_targets();
  put("lost");
  set_reachable("a", false);
  wait(1s);  // the node may be copying an object that it has already read from "a"
  isolate_only_a();
  force_failover("b");
  put("successor");
  wait(40s);
  set_reachable("b", false);
  force_failover("c");
  bring_back();
  EXPECT_EQ(read(), "successor");
  EXPECT_TRUE(is_set_aside("lost"));
}

/// The in-sync target "b" is unreachable. The store "c" lacks a large body, and so is behind, but
/// receives the later entries.
class CopyAtStoreBehind : public ScriptedTest {
 protected:
  void SetUp() override {
    ScriptedTest::SetUp();
    settle();
    refuse_bodies("c", "docs/stuck", Code::throttled);
    must({Verb::put, "docs", "stuck", "", "large+100000"});
    wait(1s);
    set_reachable("b", false);
  }
  void fail_over_after_copy() {
    wait(1s);
    fail_over();
    wait(30s);
    cluster_.rejected("c").clear();
    bring_back();
    EXPECT_EQ(read(), "NoSuchKey");
  }
};
INSTANTIATE_TEST_SUITE_P(, CopyAtStoreBehind,
                         testing::Values(Variant{}, Variant{.versioning = "Enabled"}),
                         testing::PrintToStringParamName());

TEST_P(CopyAtStoreBehind, needs_no_review_if_the_put_has_failed) {
  ASSERT_NE(send({Verb::put, "docs", "k", "", "failed"}).status, Status::ok);
  fail_over_after_copy();
  EXPECT_FALSE(is_set_aside("failed"));
}

TEST_P(CopyAtStoreBehind, awaits_review_if_the_put_needed_no_target) {
  const std::string key = "docs/k";
  const std::string content = "acknowledged";
  ViewBody body{as_bytes(content)};
  const transfer::Incoming upload{.body = &body, .size = content.size()};
  const WriteParams options{.mode = Mode::async};
  ASSERT_TRUE(result_of(primary_node().replicas().put(context_, key, upload, options)));
  fail_over_after_copy();
  EXPECT_TRUE(is_set_aside(content));
}

class MissingFirstPrimary : public ScriptedTest {
 protected:
  /// Fails over to "b" and then to "c". Only "b" rejoins.
  void fail_over_twice() {
    isolate_only_a();
    force_failover("b");
    wait(40s);
    set_reachable("b", false);
    force_failover("c");
    set_reachable("b", true);
    wait(60s);
  }
};
INSTANTIATE_TEST_SUITE_P(, MissingFirstPrimary,
                         testing::Values(Variant{.mode = Mode::async, .lifecycle_day = "10m"}),
                         testing::PrintToStringParamName());

TEST_P(MissingFirstPrimary, does_not_pause_lifecycle_rules) {
  put("old");
  wait(25min);
  isolate_targets();
  put("new");
  fail_over_twice();
  must({Verb::set_lifecycle, "docs", "", "", "k"});
  wait(25min);
  EXPECT_EQ(read(), "NoSuchKey");
  bring_back();
  EXPECT_TRUE(is_set_aside("new"));
}

TEST_P(MissingFirstPrimary, does_not_pass_the_object_lock_of_its_hidden_bucket_to_a_new_bucket) {
  isolate_targets();
  const test::S3Request locked{"PUT", "/vault", "", {{"x-amz-bucket-object-lock-enabled", "true"}}};
  ASSERT_EQ(send_unjudged(locked).status, 200);
  fail_over_twice();
  ASSERT_EQ(send_unjudged({"PUT", "/vault"}).status, 200);
  bring_back();
  EXPECT_EQ(send_unjudged({"GET", "/vault?object-lock"}).status, 404);
}

}  // namespace
}  // namespace godwit::swarm
