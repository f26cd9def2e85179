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
  HybridClock& clock = stores_of(primary_node()).replicas().clock();
  clock.raise(HybridTime::at(world_.wall_now() + 10min));
  const std::string first = put("first");
  settle();
  isolate_targets();
  clock.raise(HybridTime::at(world_.wall_now() + 20min));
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
class IncompleteTakeover : public ScriptedTest {
 protected:
  void SetUp() override {
    ScriptedTest::SetUp();
    put("old");
    settle();
    set_reachable("b", false);
    put("committed");
    for (const char* const store : {"a", "c"})
      run(cluster_.kill(cluster_.node_of(store), Crash::process));
    wait(10s);
    set_reachable("b", true);
    force_failover("b");
    ASSERT_TRUE(holds("b", "docs/k", "old"));
  }
  void rejoin(const std::string& store) {
    run(cluster_.start(cluster_.node_of(store)));
    EXPECT_TRUE(until([&] {
      return stores_of(primary_node()).replicas().roster().of(store).standing == Standing::in_sync;
    }));
  }
};
INSTANTIATE_TEST_SUITE_P(, IncompleteTakeover,
                         testing::Values(Variant{.degrades = true},
                                         Variant{.versioning = "Enabled", .degrades = true}),
                         testing::PrintToStringParamName());

TEST_P(IncompleteTakeover, the_former_primary_stands_in_for_a_target_that_never_returns) {
  rejoin("a");
  EXPECT_EQ(read(), "committed");
  must({Verb::list_versions, "docs", "k"});
}

TEST_P(IncompleteTakeover, a_restarted_primary_takes_the_commits_of_a_target_that_fell_behind) {
  must({Verb::put, "docs", "other", "", "drops the target"});
  run(cluster_.kill(cluster_.node_of("b"), Crash::power));
  run(cluster_.start(cluster_.node_of("b")));
  wait(10s);
  rejoin("c");
  EXPECT_EQ(read(), "committed");
}

class InterruptedReturn : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, InterruptedReturn,
                         testing::Values(Variant{.mode = Mode::async, .versioning = "Enabled"}),
                         testing::PrintToStringParamName());

TEST_P(InterruptedReturn, a_late_write_does_not_keep_the_version_from_the_archive) {
  put("old");
  settle();
  // Only the PUT is late, and not the copy of the old version that precedes it. The client then
  // repeats the PUT, so the ETag cannot tell the late write from the acknowledged write.
  start({Verb::put, "docs", "k", "", "acknowledged"});
  ASSERT_TRUE(until_changed("a"));
  cluster_.options().late = 1;
  finish();
  cluster_.options().late = 0;
  isolate_targets();
  put("acknowledged");
  const auto metadata = [this] {
    return result_of(cluster_.store("a").head(context_, "docs/k")).value().metadata.user;
  };
  const auto acknowledged = metadata();
  fail_over();
  // The former primary follows its successor, which cannot ask for the former primary's writes.
  for (const char* const other : {"b", "c"}) cluster_.network().block(other, "a", true);
  reconnect_all();
  ASSERT_TRUE(until([&] { return metadata() != acknowledged; }));
  put("successor");
  wait(10s);
  for (const char* const other : {"b", "c"}) cluster_.network().block(other, "a", false);
  bring_back();
  EXPECT_EQ(read(), "successor");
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
  run(cluster_.kill(cluster_.node_of(second), Crash::process));
  ASSERT_TRUE(until([&] { return cluster_.primary() != second; }));
  wait(10s);
  EXPECT_EQ(read(), "old");
  run(cluster_.start(cluster_.node_of(second)));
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
  // A write in doubt keeps all later writes out of the version vector of "a".
  cluster_.options().late = 1;
  start({Verb::put, "docs", "other", "", "in doubt"});
  ASSERT_TRUE(until_changed("a"));
  cluster_.options().late = 0;
  set_reachable("a", false);
  wait(100ms);
  set_reachable("a", true);
  put("lost");
  set_reachable("a", false);
  wait(1s);  // the node may be copying an object that it has already read from "a"
  isolate_only_a();
  force_failover("b");
  put("successor");
  // Both stores can read the feed of "a", but "b" cannot fetch the body to set the put aside.
  wait(40s);
  auto& replicas = stores_of(primary_node()).replicas();
  const catalog::ReplicaState former = replicas.peer("a")->self();
  const catalog::FeedEntry lost =
      result_of(replicas.peer("a")->read_key(context_, "docs/k")).value();
  ASSERT_FALSE(former.clock.covers(lost.record.versions.front().dot));
  EXPECT_LT(catalog::position_of(replicas.peer("c")->self().read_from, former.id), lost.position);
  set_reachable("b", false);
  force_failover("c");
  bring_back();
  EXPECT_EQ(read(), "successor");
  EXPECT_TRUE(is_set_aside("lost"));
}

/// The in-sync target "b" cannot copy "docs/k". The store "c" is behind, and copies that key.
class CopyAtStoreBehind : public ScriptedTest {
 protected:
  void SetUp() override {
    ScriptedTest::SetUp();
    settle();
    set_reachable("c", false);
    must({Verb::put, "docs", "stuck", "", "keeps the cut open"});
    ASSERT_TRUE(until([this] { return is_c_behind(); }));
    cluster_.rejected("b")["docs/k"] = Code::unavailable;
    cluster_.rejected("c")["docs/stuck"] = Code::unavailable;
  }
  bool is_c_behind() { return primary_role(primary_node()).role().state().member("c").is_behind(); }
  void fail_over_after_copy(const std::string& content) {
    set_reachable("c", true);
    ASSERT_TRUE(until([&] { return holds("c", "docs/k", content); }));
    wait(1s);
    ASSERT_TRUE(is_c_behind());
    fail_over();
    wait(30s);  // a copy that "b" has begun before the failover could still deliver the put
    cluster_.rejected("b").clear();
    cluster_.rejected("c").clear();
    EXPECT_TRUE(until([this] { return !is_c_behind(); }));
    bring_back();
    EXPECT_EQ(read(), "NoSuchKey");
  }
};
INSTANTIATE_TEST_SUITE_P(, CopyAtStoreBehind,
                         testing::Values(Variant{}, Variant{.versioning = "Enabled"}),
                         testing::PrintToStringParamName());

TEST_P(CopyAtStoreBehind, needs_no_review_if_the_put_has_failed) {
  ASSERT_NE(send({Verb::put, "docs", "k", "", "failed"}).status, Status::ok);
  fail_over_after_copy("failed");
  EXPECT_FALSE(is_set_aside("failed"));
}

TEST_P(CopyAtStoreBehind, awaits_review_if_the_put_needed_no_target) {
  const std::string key = "docs/k";
  const std::string content = "acknowledged";
  ViewBody body{as_bytes(content)};
  const transfer::Incoming upload{.body = &body, .size = content.size()};
  const WriteParams options{.mode = Mode::async};
  ASSERT_TRUE(result_of(primary_role(primary_node()).put(context_, key, upload, options)));
  fail_over_after_copy(content);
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
