// What follows a failover: alerts only for writes that may have been acknowledged, and a failback.

#include <gmock/gmock.h>

#include <algorithm>

#include "repair/review.h"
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
  GroupStatus status() { return primary_node().group->status(); }

  /// Returns the number of conflicts in the status and the metrics of all nodes.
  std::uint64_t conflict_alerts() {
    wait(cluster_.options().timeouts.health_check_interval + 1s);
    std::uint64_t alerts = 0;
    for (const sim::Cluster::Node& node : cluster_.nodes())
      alerts += node.group->status().conflicts + node.group->metrics().conflicts_detected;
    return alerts;
  }
};

class CleanFailover : public AfterFailover {
 protected:
  void expect_quiet_return() {
    EXPECT_TRUE(
        until([this] { return !status().last_move.value_or(LastMove()).may_lack_commits; }));
    bring_back();
    EXPECT_EQ(conflict_alerts(), 0U);
    for (const auto& [time, message] : cluster_.moves())
      EXPECT_THAT(message, testing::Not(HasSubstr("at risk")));
    const auto page = result_of(repair::review(context_, cluster_.node_of("a").stores(), {}));
    EXPECT_THAT(page.value().items, testing::Contains(testing::Field(
                                        &ReviewItem::reason, HasSubstr("never acknowledged"))));
  }
};
INSTANTIATE_TEST_SUITE_P(, CleanFailover,
                         Values(kTwoSites,
                                Variant{.stores = 2, .versioning = "Enabled", .degrades = true},
                                Variant{.mode = Mode::sync}, Variant{.has_node_per_store = false}),
                         PrintToStringParamName());

TEST_P(CleanFailover, the_rollback_of_a_failed_put_raises_no_alert) {
  put("old");
  settle();
  interrupt({Verb::put, "docs", "k", "", "failed"}, "failed");
  expect_quiet_return();
  EXPECT_EQ(read(), "old");
}

TEST_P(CleanFailover, a_failed_put_that_the_client_repeats_raises_no_alert) {
  settle();
  interrupt({Verb::put, "docs", "k", "", "failed"}, "failed");
  put("repeated");
  expect_quiet_return();
  EXPECT_EQ(read(), "repeated");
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
  EXPECT_TRUE(status().last_move.value_or(LastMove()).may_lack_commits);
  bring_back();
  EXPECT_GT(conflict_alerts(), 0U);
}

}  // namespace
}  // namespace godwit::swarm
