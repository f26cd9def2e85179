#include "pg_config/config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "support/sim/sim_world.h"

namespace godwit::pg {
namespace {

std::string message_of(World& world, const std::string& text) {
  const auto parsed = parse_config(world, text, "f.toml");
  return parsed ? "valid" : parsed.error().to_string();
}

TEST(PgConfig, a_cluster_needs_valid_servers_and_etcd) {
  SimWorld world(1);
  const std::string etcd = "etcd = [\"http://a:2379\"]\n";
  const auto config = parse_config(
      world, "[postgres.orders]\nservers = [\"a:5432\", \"host=b\"]\n" + etcd, "f.toml");
  ASSERT_TRUE(config) << config.error().to_string();
  const patroni::ClusterConfig& cluster = config->clusters.at(0);
  EXPECT_EQ(cluster.scope, "orders");
  EXPECT_EQ(patroni::addresses_of(cluster)->at(0).setting("port"), "5432");
  EXPECT_TRUE(parse_config(world, "[postgres.orders]\nservers = \"a\"\netcd = []\n", "f.toml"));
  for (const auto& [text, why] : std::vector<std::pair<std::string, std::string>>{
           {etcd, "has no servers"},
           {"servers = \"a\"\n", "has no 'etcd' key"},
           {"servers = \"a\"\netcd = 5\n", "'etcd': must be a list of strings"},
           {"servers = \"hots=a\"\n" + etcd, "f.toml:2: servers: "},
           {"servers = \"a\"\netcd = \"a\"\n", "f.toml:3: etcd: "}}) {
    EXPECT_THAT(message_of(world, "[postgres.orders]\n" + text), testing::HasSubstr(why)) << text;
  }
}

TEST(PgConfig, the_api_has_its_own_port_and_flags_override_the_file) {
  SimWorld world(1);
  EXPECT_EQ(parse_config(world, "", "")->api.listen, kDefaultListen);
  const std::string text = "[api]\nlisten = \"127.0.0.1:1\"\n";
  EXPECT_EQ(parse_config(world, text, "f.toml", {{"api.listen", "[::1]:2"}})->api.listen,
            "[::1]:2");
  EXPECT_THAT(message_of(world, "[groups.g]\n"), testing::HasSubstr("not a known section"));
}

}  // namespace

}  // namespace godwit::pg
