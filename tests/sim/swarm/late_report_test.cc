// Requests between nodes that arrive long after their senders have given up.

#include "sim/swarm/script_fixture.h"

namespace godwit::swarm {
namespace {

using namespace std::chrono_literals;

class LateReport : public ScriptedTest {
 protected:
  /// Writes twice, and lets the report that follows the first write arrive in an idle group.
  void deliver_old_report() {
    settle();
    cluster_.network().delay_next("a", "read", 1min);
    put("first");
    ASSERT_TRUE(until([this] { return !cluster_.network().will_delay(); }, 10s));
    put("second");
    settle();
    wait(2min);
  }
  replica::Replica& replica_of(const std::string& store) {
    return *stores_of(cluster_.node_of(store)).replicas().find(store).value()->replica;
  }
  catalog::FeedPosition position_of(const std::string& reader) {
    return catalog::position_of(replica_of("a").self().read_by, replica_of(reader).self().id);
  }
};
INSTANTIATE_TEST_SUITE_P(
    , LateReport,
    testing::Values(Variant{.mode = Mode::async, .stores = 2, .coordination = Coordination::none},
                    Variant{.mode = Mode::async, .stores = 2, .versioning = "Enabled"},
                    Variant{.stores = 2, .degrades = true, .coordination = Coordination::witness}),
    testing::PrintToStringParamName());

TEST_P(LateReport, leaves_the_target_caught_up_and_ready_for_a_switchover) {
  deliver_old_report();
  EXPECT_EQ(position_of("b"), replica_of("a").self().last);
  EXPECT_EQ(primary_node().replicas().status().targets.front().lag, 0s);
  const auto moved = result_of(primary_role(primary_node()).move_primary(context_, {.to = "b"}));
  EXPECT_TRUE(moved) << moved.error().to_string();
}

TEST_P(LateReport, does_not_keep_a_current_report_from_going_back) {
  deliver_old_report();
  // A reader begins again if the feed's replica gets a new ID, or if the reader was restored.
  replica::Peer& primary = *stores_of(cluster_.node_of("b")).replicas().peer("a");
  ASSERT_TRUE(result_of(primary.acknowledge_feed(context_, replica_of("b").self().id, 1)));
  EXPECT_EQ(position_of("b"), 1U);
}

}  // namespace
}  // namespace godwit::swarm
