// Requests between nodes that arrive long after their senders have given up.

#include "sim/swarm/script_fixture.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

class LateReport : public ScriptedTest {
 protected:
  /// Writes twice, and lets a `call` to `host` from the time of the first write arrive in an idle
  /// group.
  void deliver_late(const std::string& host, const std::string& call) {
    settle();
    cluster_.network().delay_next(host, call, 1min);
    put("first " + call);
    ASSERT_TRUE(until([this] { return !cluster_.network().will_delay(); }, 10s));
    put("second " + call);
    settle();
    wait(2min);
  }
};
INSTANTIATE_TEST_SUITE_P(
    , LateReport,
    testing::Values(Variant{.mode = Mode::async, .stores = 2, .coordination = Coordination::none},
                    Variant{.mode = Mode::async, .stores = 2, .versioning = "Enabled"},
                    Variant{.stores = 2, .degrades = true, .coordination = Coordination::witness}),
    testing::PrintToStringParamName());

TEST_P(LateReport, leaves_the_target_caught_up_and_ready_for_a_switchover) {
  for (const auto& [host, call] : {std::pair("a", "heartbeat"), std::pair("b", "append")}) {
    deliver_late(host, call);
    EXPECT_TRUE(target("b").caught_up) << call;
    EXPECT_EQ(target("b").lag, 0s) << call;
  }
  const auto moved = move_primary(cluster_.primary(), {.to = "b"});
  EXPECT_TRUE(moved) << moved.error().to_string();
}

}  // namespace
}  // namespace godwit::swarm
