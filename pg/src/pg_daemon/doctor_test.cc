#include "pg_daemon/doctor.h"

#include <gtest/gtest.h>

#include "patroni/drills.h"
#include "patroni/setup.h"

namespace godwit::pg {
namespace {

using namespace std::chrono_literals;

constexpr WallTime kNow = WallTime(std::chrono::days(20'000));

/// Returns the state of a PostgreSQL cluster with godwit's recommended settings.
patroni::State healthy_cluster() {
  patroni::State state{.leader = "a", .synchronous_standbys = {"b"}};
  state.synchronous = patroni::Synchronous::quorum;
  daemon::Json settings = patroni::dynamic_settings({});
  settings.update(daemon::Json(patroni::with_drill({}, {.when = kNow - 24h})));
  state.settings = settings.dump();
  return state;
}

/// Returns the IDs of the checks that warn or report a problem.
std::string failed_checks(const ClusterFacts& cluster) {
  std::vector<daemon::CheckResult> results;
  check_cluster(cluster, kNow, results);
  std::string ids;
  for (const daemon::CheckResult& each : results) {
    if (each.severity >= Severity::warning && !ids.contains(each.id)) ids += each.id + " ";
  }
  return ids;
}

TEST(PgDoctor, a_cluster_is_checked_using_patroni_state) {
  ClusterFacts cluster{.name = "orders", .status = {.state = healthy_cluster(), .leader = "a"}};
  EXPECT_EQ(failed_checks(cluster), "");
  cluster.status.state->leader.clear();
  EXPECT_EQ(failed_checks(cluster), "leader ");
  cluster.status.state->settings.clear();
  EXPECT_EQ(failed_checks(cluster), "leader setting drill ");
  cluster.status.state.reset();
  EXPECT_EQ(failed_checks(cluster), "etcd ");
  cluster.failure = "the port is in use";
  EXPECT_EQ(failed_checks(cluster), "not_served ");
}

}  // namespace

}  // namespace godwit::pg
