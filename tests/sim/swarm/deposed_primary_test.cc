// A primary that wakes from a freeze must not acknowledge the writes that it began before.

#include "sim/swarm/script_fixture.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;
using testing::PrintToStringParamName;
using testing::Values;

class DeposedPrimary : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, DeposedPrimary,
                         Values(Variant{.mode = Mode::async, .versioning = "Enabled"}),
                         PrintToStringParamName());

TEST_P(DeposedPrimary, acknowledges_no_protection_alone_after_a_freeze) {
  put("older");
  const std::string id = put("newer");
  settle();
  start({Verb::remove_version, "docs", "k", id});
  ASSERT_TRUE(until_changed("a"));
  cluster_.freeze(node("a"), 15s);
  ASSERT_TRUE(until([this] { return cluster_.primary() != "a"; }));
  set_reachable(cluster_.primary() == "b" ? "c" : "b", false);
  must({Verb::set_versioning, "docs", "", "", "Suspended"});
  EXPECT_NE(finish().status, Status::ok);
  bring_back();
}

class TwiceDeposedPrimary : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, TwiceDeposedPrimary, Values(Variant{}, Variant{.versioning = "Enabled"}),
                         PrintToStringParamName());

// The judge rejects an acknowledged delete that the new primary has rolled back.
TEST_P(TwiceDeposedPrimary, acknowledges_no_delete_after_a_freeze) {
  const std::string older = put("older");
  put("newer");
  settle();
  start(GetParam().versioning.empty() ? Request{Verb::remove, "docs", "k"}
                                      : Request{Verb::remove_version, "docs", "k", older});
  ASSERT_TRUE(until_changed("a"));
  cluster_.freeze(node("a"), 10s);
  ASSERT_TRUE(until([this] { return cluster_.primary() != "a"; }));
  force_failover(cluster_.primary() == "b" ? "c" : "b");
  finish();
  bring_back();
  read();
  must({Verb::list_versions, "docs", "k"});
}

class DeletedMarker : public ScriptedTest {};
INSTANTIATE_TEST_SUITE_P(, DeletedMarker,
                         testing::Values(Variant{
                             .mode = Mode::async, .stores = 2, .versioning = "Enabled"}),
                         testing::PrintToStringParamName());

TEST_P(DeletedMarker, stays_deleted_if_the_primary_fails_once_the_target_has_the_delete) {
  put("uncovered");
  const std::string marker = must({Verb::remove, "docs", "k"}).versions.at(0).id;
  settle();
  start({Verb::remove_version, "docs", "k", marker});
  ASSERT_TRUE(until_changed("b"));
  fail_over();
  finish();
  ASSERT_EQ(read(), "uncovered");
  put("later");
  EXPECT_EQ(must({Verb::list_versions, "docs", "k"}).versions.size(), 2U);
  bring_back();
}

}  // namespace
}  // namespace godwit::swarm
