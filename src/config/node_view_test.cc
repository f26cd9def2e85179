#include <fmt/format.h>
#include <gtest/gtest.h>

#include "config/cluster_starter.h"
#include "support/fake_world.h"

namespace godwit::config {
namespace {

const std::string kSharedConfig = R"([node]
data_dir = "/data/{node}"
[nodes]
a = { url = "http://a.example:7071" }
b = { url = "http://127.0.0.2:8071", api_listen = "127.0.0.2:1" }
c = { url = "http://c.example:7071" }
[stores]
one = { node = "a", url = "s3://one", secret_key = "env:ONLY_ON_A" }
two = { node = "b", region = "eu-{node}", url = "/srv/{node}" }
[groups.g]
primary = "one"
targets = [{ store = "two" }]
nodes_token = "0123456789abcdef"
)";

class SharedConfig : public testing::Test {
 protected:
  Result<Config> parse(const std::string& node, const std::string& text = kSharedConfig) {
    return parse_config(world_, text, "f.toml", choose_node(node));
  }
  void expect_error(const std::string& text, const std::string& part) {
    const auto config = parse("b", text);
    ASSERT_FALSE(config) << part;
    EXPECT_TRUE(config.error().to_string().contains(part)) << config.error().to_string();
  }

  test::FakeWorld world_;
};

TEST_F(SharedConfig, a_primary_that_is_a_table_has_the_same_settings_as_its_name) {
  std::string text = kSharedConfig;
  const std::string name = R"(primary = "one")";
  text.replace(text.find(name), name.size(), R"(primary = { store = "one" })");
  world_.variables["ONLY_ON_A"] = "secret";
  for (const char* const node : {"a", "b"})
    EXPECT_EQ(parse(node, text).value().settings, parse(node).value().settings) << node;
}

TEST_F(SharedConfig, each_node_gets_its_own_view_without_the_secrets_of_others) {
  const Config b = parse("b").value();
  EXPECT_EQ(b.node.data_dir, "/data/b");
  EXPECT_EQ(b.api.listen, "127.0.0.2:1");
  EXPECT_EQ(b.groups.at(0).region, "eu-b");
  EXPECT_EQ(b.groups.at(0).stores.at(0).region, "a");
  EXPECT_EQ(b.groups.at(0).stores.at(0).node, "http://a.example:7071");
  EXPECT_EQ(b.groups.at(0).nodes.listen, "127.0.0.2:8071");
  EXPECT_TRUE(b.groups.at(0).stores.at(1).url.starts_with("file:///srv/b"));
  EXPECT_TRUE(parse("c").value().groups.empty());

  world_.variables["ONLY_ON_A"] = "secret";
  const Config a = parse("a").value();
  EXPECT_EQ(a.groups.at(0).nodes.listen, "0.0.0.0:7071");
  EXPECT_EQ(a.groups.at(0).stores.at(1).node, "http://127.0.0.2:8071");
  EXPECT_EQ(a.groups.at(0).stores.at(1).region, "eu-b");
}

TEST_F(SharedConfig, the_flag_wins_over_the_variable_and_the_default_is_the_first_valid_node) {
  EXPECT_EQ(parse("").value().node.name, "b");
  EXPECT_EQ(parse("").value().unchosen_nodes.size(), 3U);
  world_.variables["GODWIT_NODE"] = "c";
  EXPECT_EQ(parse("").value().node.name, "c");
  EXPECT_TRUE(parse("").value().unchosen_nodes.empty());
  EXPECT_EQ(parse("b").value().node.name, "b");
}

TEST_F(SharedConfig, errors_name_the_line_and_the_key) {
  expect_error("[nodes.a]\nurl = \"http://a\"\n", "there is no [nodes.b]");
  expect_error("[nodes.b]\n", "f.toml:1: [nodes.b] has no url");
  expect_error("[nodes.b]\napi_listen = \"x\"\n", "f.toml:2: 'api_listen'");
  expect_error("[stores.s]\nnode = \"b\"\n", "there is no [nodes.b]");
  expect_error("[stores.s]\nregion = \"Up North\"\n", "f.toml:2: 'region'");
  expect_error(kSharedConfig + "[stores.s]\nnode = \"d\"\n", "f.toml:15: 'node': there is no");
  expect_error(kSharedConfig + "[groups.h]\nprimary = \"x\"\n", "there is no [stores.x]");
  expect_error(kSharedConfig + "[stores.x]\nurl = \"/x\"\n[groups.h]\nprimary = \"x\"\n",
               "f.toml:17: [stores.x] has no 'node'");
  expect_error(kSharedConfig + "etcd = [\"e\"]\n", "etcd: ");
  expect_error(kSharedConfig + "shards = 65\n", "'shards' must be");
  expect_error(kSharedConfig + "shards = 2\n[groups.h]\nprimary = \"two\"\n", "number of shards");
}

TEST_F(SharedConfig, the_nodes_of_a_region_share_only_a_service_with_a_shared_catalog) {
  const auto config = [](const std::string& store, const std::string& group) {
    return R"([nodes]
a = { url = "http://127.0.0.1:1", region = "fra" }
b = { url = "http://127.0.0.1:2", region = "fra" }
[stores.s]
region = "fra"
)" + store +
           "[groups.g]\nprimary = \"s\"\n" + group;
  };
  const std::string bucket = "url = \"s3://bucket\"\n";
  const std::string catalog = "catalog = \"postgres://db/godwit\"\n";
  const std::string etcd = "etcd = [\"http://etcd\"]\nnodes_token = \"the-token-of-the-nodes\"\n";
  EXPECT_EQ(parse("b", config(bucket + catalog, etcd)).value().layout.region, "fra");
  expect_error(config("url = \"/srv\"\n" + catalog, etcd), "cannot share the file: store");
  expect_error(config(bucket, etcd), "need a shared catalog");
  expect_error(config(bucket + catalog, ""), "needs etcd");
}

TEST_F(SharedConfig, a_node_serves_several_stores_but_counts_as_one_copy) {
  const auto with_third_store_at = [](const std::string& node, const std::string& two = "") {
    return kSharedConfig + fmt::format(R"([stores.three]
node = "{}"
url = "/three"
[groups.h]
mode = "semi_sync"
primary = "one"
targets = [{{ store = "two"{} }}, {{ store = "three" }}]
)",
                                       node, two);
  };
  EXPECT_EQ(parse("b", with_third_store_at("b")).value().groups.back().remote_stores().size(), 1U);
  EXPECT_EQ(parse("b", with_third_store_at("a")).value().groups.back().remote_stores().size(), 2U);
  expect_error(with_third_store_at("b") + "min_sync_replicas = 2", "would count as two copies");
  expect_error(with_third_store_at("a", ", is_read_replica = true"), "only a copy at another node");
}

TEST_F(SharedConfig, replicas_are_found_at_their_nodes) {
  const Config b = parse("b", kSharedConfig + R"([groups.h]
topology = "multi_primary"
replicas = ["one", "two"]
)")
                       .value();
  const GroupConfig& group = b.groups.at(1);
  EXPECT_EQ(group.stores.at(0).node, "http://a.example:7071");
  EXPECT_TRUE(group.stores.at(1).url.starts_with("file:///srv/b"));
  EXPECT_EQ(group.nodes.listen, "127.0.0.2:8071");
}

TEST_F(SharedConfig, changes_are_detected_at_a_target_that_may_become_the_primary) {
  const Config b = parse("b", kSharedConfig + "detect_changes = \"inotify\"\n").value();
  EXPECT_TRUE(b.detect.at("g").places.contains("two"));
}

TEST_F(SharedConfig, init_separates_the_ports_and_stores_of_nodes_on_one_host) {
  const std::string file = world_.path("cluster/godwit.toml");
  ClusterStarter starter{.group = {.stores = {"/srv/objects"}},
                         .nodes = {"a=localhost", "b=localhost"}};
  EXPECT_FALSE(write_cluster(world_, starter, file, "/"));
  starter.group.stores = {"/srv/{node}"};
  ASSERT_TRUE(write_cluster(world_, starter, file, "/"));
  const Config b = load_config(world_, file, "/", choose_node("b")).value();
  EXPECT_EQ(b.api.listen, "127.0.0.1:7080");
  EXPECT_EQ(b.s3->listen, "127.0.0.1:9010");
  EXPECT_EQ(b.groups.at(0).nodes.listen, "127.0.0.1:7081");
  EXPECT_EQ(write_cluster(world_, starter, file, "/").error().code(), Code::precondition_failed);

  const std::string directory = world_.path("cluster");
  EXPECT_EQ(write_node_certificate(world_, directory, "c=[::2]:9").value().url, "https://[::2]:9");
  for (const char* const node : {"c", "../c=h", "c=h,DNS:other", "c=h:70000", "c="}) {
    EXPECT_FALSE(write_node_certificate(world_, directory, node)) << node;
  }
}

TEST_F(SharedConfig, every_node_reads_the_witness_and_its_credentials) {
  EXPECT_EQ(parse("b", kSharedConfig + "coordinator = \"s3://w\"")->groups[0].coordinator.url,
            "s3://w");
  const auto named =
      parse("b", kSharedConfig +
                     "coordinator = \"w\"\n[stores.w]\nurl = \"s3://w\"\nsecret_key = \"hidden\"");
  EXPECT_EQ(named.value().groups[0].coordinator.secrets.at("secret_key"), "hidden");
}

TEST_F(SharedConfig, a_witness_is_a_plain_bucket_and_replaces_etcd) {
  const std::string key = kSharedConfig + "coordinator = ";
  for (const char* const url : {"file:///w", "s3://*", "s3://w/prefix"}) {
    expect_error(key + toml_string(url), "a witness must be a bucket");
  }
  for (const char* const url : {"s3://w?compression=zstd", "s3://w?conditional_put=no"}) {
    expect_error(key + toml_string(url), "a witness takes no options");
  }
  expect_error(key + "\"w\"", "there is no [stores.w]");
  expect_error(key + "\"two\"", "[stores.two] has a 'node'");
  expect_error(key + "\"s3://w\"\netcd = [\"http://e\"]", "not both");
  expect_error("stores.s.url = \"/s\"\ngroups.g = { primary = \"s\", coordinator = \"s3://w\" }",
               "a primary and several nodes");
}

}  // namespace
}  // namespace godwit::config
