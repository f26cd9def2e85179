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
  while (!holds("a", "docs/k", "older")) ASSERT_TRUE(until_changed("a"));
  cluster_.freeze(cluster_.node_of("a"), 15s);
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
  cluster_.freeze(cluster_.node_of("a"), 10s);
  ASSERT_TRUE(until([this] { return cluster_.primary() != "a"; }));
  force_failover(cluster_.primary() == "b" ? "c" : "b");
  finish();
  bring_back();
  read();
  must({Verb::list_versions, "docs", "k"});
}

}  // namespace
}  // namespace godwit::swarm
