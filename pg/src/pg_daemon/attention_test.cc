#include "pg_daemon/attention.h"

#include <gtest/gtest.h>

namespace godwit::pg {
namespace {

using postgres::ServerRole;

patroni::Status healthy() {
  patroni::Status status{.state = patroni::State{.leader = "a"}, .leader = "a"};
  status.servers.servers = {{.name = "a:5432", .role = ServerRole::primary},
                            {.name = "b:5432", .role = ServerRole::standby, .lag_bytes = 300},
                            {.name = "c:5432", .role = ServerRole::standby, .lag_bytes = 100}};
  for (postgres::ServerStatus& server : status.servers.servers) server.health = Health::healthy;
  return status;
}

/// Lists the problems that are not symptoms.
std::string kinds(const patroni::Status& status) {
  std::string text;
  for (const daemon::Attention& each : attention_of("orders", status)) {
    if (!each.is_symptom) text += each.kind + " ";
  }
  return text;
}

TEST(PostgresAttention, reports_current_and_imminent_problems) {
  patroni::Status status = healthy();
  EXPECT_EQ(kinds(status), "");
  status.state->is_paused = true;
  EXPECT_EQ(kinds(status), "failover_paused ");
  status.servers.servers[1].health = Health::unhealthy;
  EXPECT_EQ(kinds(status), "failover_paused server_unhealthy ");
  status.leader.clear();
  status.last_error = "etcd does not answer";
  EXPECT_EQ(kinds(status), "no_leader etcd failover_paused server_unhealthy ");
}

TEST(PostgresAttention, an_open_incident_explains_its_symptoms_and_no_other_problem) {
  patroni::Status status = healthy();
  status.leader.clear();
  status.servers.servers[0].health = Health::unhealthy;
  status.servers.servers[1].health = Health::degraded;
  status.etcd_members = {{.endpoint = "http://a:2379", .error = "refused"}};
  EXPECT_EQ(kinds(status), "no_leader etcd_member server_unhealthy server_unhealthy ");
  status.incidents = {{.kind = patroni::IncidentKind::outage, .missing = {{"a", "a", 5432}}}};
  EXPECT_EQ(kinds(status), "");
  status.incidents[0].kind = patroni::IncidentKind::failover;
  status.etcd_members.push_back({.endpoint = "http://c:2379", .error = "refused"});
  EXPECT_EQ(kinds(status), "no_leader etcd_member server_unhealthy ");
}

TEST(PostgresAttention,
     possible_loss_is_the_lag_of_the_best_standby_unless_commits_are_synchronous) {
  patroni::Status status = healthy();
  EXPECT_EQ(wal_at_risk(status), 100U);
  status.state->synchronous = patroni::Synchronous::quorum;
  EXPECT_EQ(wal_at_risk(status), 100U) << "no standby is synchronous";
  status.state->synchronous_standbys = {"b"};
  EXPECT_EQ(wal_at_risk(status), 0U);
  status.state.reset();
  EXPECT_EQ(wal_at_risk(status), std::nullopt);
}

}  // namespace
}  // namespace godwit::pg
