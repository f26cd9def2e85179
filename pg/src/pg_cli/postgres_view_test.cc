#include "pg_cli/postgres_view.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/common/exit_code.h"
#include "cli/common/status_view.h"

namespace godwit::pg {

using namespace cli;

namespace {

using postgres::ServerRole;
using testing::HasSubstr;

postgres::ClusterStatus sample() {
  return {.cluster = 7,
          .primary = "a:5432",
          .servers = {{.name = "a:5432", .role = ServerRole::primary, .health = Health::healthy},
                      {.name = "b:5432",
                       .role = ServerRole::standby,
                       .health = Health::healthy,
                       .lag = Duration::zero(),
                       .lag_bytes = 0}}};
}

TEST(ClusterView, lists_each_server_with_its_lag) {
  const std::string text = cluster_view(sample());
  EXPECT_THAT(text, HasSubstr("a:5432  primary  healthy  -"));
  EXPECT_THAT(text, HasSubstr("b:5432  standby  healthy  0"));
  EXPECT_EQ(exit_code_of(sample()), kDone);
}

TEST(ClusterView, an_unknown_lag_is_not_0) {
  postgres::ClusterStatus status = sample();
  status.servers[1].lag.reset();
  EXPECT_THAT(cluster_lag_view(status), HasSubstr("b:5432   unknown"));
}

TEST(ClusterView, alarms_come_first) {
  postgres::ClusterStatus status = sample();
  status.alarms.emplace_back("two servers are primary");
  status.primary.clear();
  EXPECT_THAT(cluster_view(status), testing::StartsWith("ALARM  two servers are primary\n"));
  EXPECT_EQ(exit_code_of(status), kDifferences);
}

TEST(StatusView, shows_the_leader_and_the_servers_of_a_cluster) {
  const ServiceJson servers = {
      {{"name", "a:5432"}, {"role", "primary"}, {"health", "healthy"}, {"lag_ms", nullptr}},
      {{"name", "b:5432"}, {"role", "standby"}, {"health", "healthy"}, {"lag_ms", 12.0}}};
  const ServiceJson cluster = {{"name", "orders"}, {"leader", "a"}, {"servers", servers}};
  EXPECT_EQ(status_view(ServiceJson::array({cluster}), served_cluster_view).text,
            "All is well.\n\norders: PostgreSQL, leader a\n"
            "  SERVER  ROLE     HEALTH   LAG\n"
            "  a:5432  primary  healthy\n"
            "  b:5432  standby  healthy  12ms\n");
}

}  // namespace
}  // namespace godwit::pg
