// An acknowledged version that only a former primary holds must survive a second fault.

#include <gmock/gmock.h>

#include "sim/swarm/script_fixture.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

class InterruptedReturn : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, InterruptedReturn,
                         testing::Values(Variant{.mode = Mode::async, .versioning = "Enabled"}),
                         testing::PrintToStringParamName());

TEST_P(InterruptedReturn, a_late_write_does_not_keep_the_version_from_the_history) {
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
  const std::string id = put("acknowledged");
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
  ASSERT_TRUE(until([this] { return holds("a", "docs/k", "successor"); }));
  for (const char* const other : {"b", "c"}) cluster_.network().block(other, "a", false);
  bring_back();
  EXPECT_THAT(must({Verb::list_versions, "docs", "k"}).versions,
              testing::Contains(testing::Field(&ShownVersion::id, id)));
}

TEST_P(InterruptedReturn, the_next_primary_makes_a_version_current_that_joined_the_history) {
  isolate_targets();
  const std::string id = put("acknowledged");
  fail_over();
  must({Verb::remove_version, "docs", "k", put("successor")});
  const std::string second = cluster_.primary();
  const std::string third = second == "b" ? "c" : "b";
  const std::string older = ".godwit/versions/docs/k/~" + id;
  reconnect_all();
  ASSERT_TRUE(until([&] { return holds(second, older, "acknowledged"); }));
  cluster_.set_stalled(second, true);
  ASSERT_TRUE(until([&] { return holds(third, older, "acknowledged"); }));
  wait(2s);
  ASSERT_FALSE(holds(second, "docs/k", "acknowledged"));
  run(cluster_.kill(cluster_.node_of(second), Crash::process));
  ASSERT_TRUE(until([&] { return cluster_.primary() == third; }));
  wait(10s);
  EXPECT_EQ(read(), "acknowledged");
  cluster_.set_stalled(second, false);
  run(cluster_.start(cluster_.node_of(second)));
  settle();
}

class TwoFormerPrimaries : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, TwoFormerPrimaries,
                         testing::Values(Variant{.mode = Mode::async},
                                         Variant{.mode = Mode::async, .versioning = "Suspended"}),
                         testing::PrintToStringParamName());

TEST_P(TwoFormerPrimaries, the_return_of_the_first_does_not_defeat_a_put_of_the_second) {
  isolate_targets();
  put("first");
  isolate_only_a();
  force_failover("b");
  // "c" learns that the null version was deleted, but never gets the row of the key itself.
  cluster_.rejected("c")["docs/k"] = Code::internal;
  cluster_.network().block("c", "b", true);
  cluster_.network().block("b", "c", true);
  must({Verb::remove, "docs", "k"});
  put("second");
  cluster_.network().block("c", "b", false);
  cluster_.network().block("b", "c", false);
  wait(40s);
  set_reachable("b", false);
  force_failover("c");
  cluster_.rejected("c").clear();
  set_reachable("a", true);
  wait(40s);
  bring_back();
  EXPECT_EQ(read(), "second");
}

TEST_P(TwoFormerPrimaries, a_put_to_a_deleted_bucket_does_not_defeat_a_put_to_its_successor) {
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
  EXPECT_EQ(read(), "second");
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

TEST_P(MissingFirstPrimary, pauses_lifecycle_rules_until_it_returns) {
  put("old");
  wait(25min);
  isolate_targets();
  put("new");
  fail_over_twice();
  must({Verb::set_lifecycle, "docs", "", "", "k"});
  wait(2min);
  bring_back();
  EXPECT_EQ(read(), "new");
  wait(25min);
  EXPECT_EQ(read(), "NoSuchKey");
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

class InterruptedForcedReturn : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, InterruptedForcedReturn,
                         testing::Values(Variant{
                             .stores = 2, .versioning = "Enabled", .degrades = true}),
                         testing::PrintToStringParamName());

TEST_P(InterruptedForcedReturn, a_restarted_primary_makes_the_joined_version_current) {
  settle();
  isolate_targets();
  const std::string id = put("acknowledged");  // is tentative, and commits by degrading
  isolate_only_a();
  force_failover("b");
  must({Verb::remove_version, "docs", "k", put("successor")});
  reconnect_all();
  // The primary makes the version current within milliseconds, so `until` would be too slow.
  for (int waits = 0; !holds("b", ".godwit/versions/docs/k/~" + id, "acknowledged"); ++waits) {
    ASSERT_LT(waits, 30'000) << "the version does not join the history";
    wait(1ms);
  }
  ASSERT_FALSE(holds("b", "docs/k", "acknowledged"));
  run(cluster_.kill(cluster_.node_of("b"), Crash::process));
  run(cluster_.start(cluster_.node_of("b")));
  bring_back();
  EXPECT_EQ(read(), "acknowledged");
}

}  // namespace
}  // namespace godwit::swarm
