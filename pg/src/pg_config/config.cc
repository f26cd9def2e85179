#include "pg_config/config.h"

#include <fmt/format.h>

#include "config/common/table_reader.h"

namespace godwit::pg {
namespace {

using config::key;
using config::Keys;

Keys<NodeConfig> node_keys() {
  using T = NodeConfig;
  return {key("data_dir", GODWIT_FIELD(data_dir), "directory for the events of each cluster"),
          key("ca_file", GODWIT_FIELD(ca_file), "default of `ca_file` for all clusters")};
}

Keys<config::ApiConfig> api_keys() {
  Keys<config::ApiConfig> keys = config::common_api_keys();
  for (auto& each : keys) {
    if (each.info.name == "listen") each.info.fallback = kDefaultListen;
  }
  return keys;
}

/// Keys for the addresses and credentials of a cluster's servers, etcd and Patroni.
Keys<patroni::ClusterConfig> make_connection_keys() {
  using T = patroni::ClusterConfig;
  Keys<T> keys = {
      key("servers", GODWIT_FIELD(servers),
          "required; servers, each `HOST:PORT` or a connection string such as `host=a "
          "user=monitor`, whose user needs the role `pg_monitor`; other members in etcd get the "
          "first entry's login"),
      key("etcd", GODWIT_FIELD(etcd.endpoints),
          "required; Patroni's etcd endpoints, such as `http://a:2379`; `[]` if Patroni does not "
          "use etcd, in which case only Patroni detects a dead leader"),
      key("scope", GODWIT_FIELD(scope), "the cluster's name in Patroni (default: NAME)"),
      key("namespace", GODWIT_FIELD(name_space), "Patroni's `namespace` setting"),
      key("etcd_user", GODWIT_FIELD(etcd.user),
          "etcd user that may read the cluster's keys and revoke the leader's lease (default: no "
          "authentication)"),
      config::file_key("ca_file", GODWIT_FIELD(etcd.tls.ca_file),
                       "PEM file of the CA of etcd and Patroni (default: `ca_file` in [node])"),
      config::file_key("patroni_certificate", GODWIT_FIELD(login.tls.certificate_file),
                       "PEM client certificate for Patroni's REST API"),
      config::file_key("patroni_key", GODWIT_FIELD(login.tls.key_file),
                       "PEM private key (default: read from `patroni_certificate`)"),
      key("patroni_user", GODWIT_FIELD(login.user),
          "user from `restapi.authentication` in Patroni's config (default: none)")};
  add_secret(keys, "etcd_password", GODWIT_FIELD(etcd.password), "the password of `etcd_user`");
  add_etcd_certificate(keys, GODWIT_FIELD(etcd.tls.certificate_file),
                       GODWIT_FIELD(etcd.tls.key_file));
  add_secret(keys, "patroni_password", GODWIT_FIELD(login.password),
             "the password of `patroni_user`");
  return keys;
}

Keys<patroni::ClusterConfig> cluster_keys() {
  using T = patroni::ClusterConfig;
  Keys<T> keys = make_connection_keys();
  append(
      keys,
      {key("read_write", GODWIT_FIELD(proxy.read_write),
           "ADDRESS:PORT of the proxy to the leader (default: disabled)"),
       key("read_only", GODWIT_FIELD(proxy.read_only),
           "ADDRESS:PORT of the round-robin proxy to the standbys"),
       key("leader_timeout", GODWIT_FIELD(proxy.server_timeout),
           "how long the proxy lets a new client wait for a leader before rejecting the client"),
       key("max_sessions", GODWIT_FIELD(proxy.max_sessions),
           "maximum sessions on both ports combined; further sessions are rejected"),
       key("fence_command", GODWIT_FIELD(fence_command),
           "run with the leader's name and host as arguments when its machine is unreachable; "
           "exit code 0 confirms that the machine is off (default: wait for Patroni's lease)"),
       key("fence_timeout", GODWIT_FIELD(fence_timeout),
           "timeout of `fence_command`; after a timeout, the machine is not assumed to be off")});
  return keys;
}

Result<patroni::ClusterConfig> read_cluster(config::TableReader& reader, const NodeConfig& defaults,
                                            const std::string& name, const toml::node& node) {
  patroni::ClusterConfig cluster{.name = name, .scope = name};
  cluster.etcd.tls.ca_file = defaults.ca_file;
  GODWIT_CHECK(reader.read_table(node, cluster_keys(), "postgres." + name, cluster));
  cluster.login.tls.ca_file = cluster.etcd.tls.ca_file;
  const toml::table& table = *node.as_table();
  const std::string section = fmt::format("[postgres.{}]", name);
  if (cluster.servers.empty()) {
    return reader.error_at(node, section + " has no servers", "servers = [\"host=a\", \"host=b\"]");
  }
  if (!table.contains("etcd")) {
    return reader.error_at(node, section + " has no 'etcd' key",
                           "etcd = [\"http://a:2379\"], or [] where Patroni uses another store");
  }
  const auto valid = patroni::check(cluster);
  if (!valid) return reader.error_at_key(table, valid.error());
  return cluster;
}

}  // namespace

Result<Config> parse_config(World& world, const std::string& text, const std::string& file,
                            const config::Overrides& overrides) {
  Config parsed;
  parsed.file = file;
  parsed.api.listen = kDefaultListen;
  GODWIT_TRY(const toml::table root, config::parse_toml(text, file));
  config::TableReader reader(world, parsed);
  GODWIT_CHECK(reader.check_sections(root, {"node", "api", "log", "postgres"}));
  const std::vector<config::BoundTable> sections = {{"node", node_keys(), parsed.node},
                                                    {"api", api_keys(), parsed.api},
                                                    {"log", config::log_keys(), parsed.log}};
  GODWIT_CHECK(reader.read_sections(kProgram, root, overrides, sections));
  const auto add_cluster = [&](const std::string& name, const toml::node& node) -> Result<void> {
    GODWIT_TRY(patroni::ClusterConfig cluster, read_cluster(reader, parsed.node, name, node));
    parsed.clusters.push_back(std::move(cluster));
    return {};
  };
  GODWIT_CHECK(reader.for_each_table(root.get("postgres"), "postgres", add_cluster));
  return parsed;
}

Result<Config> load_config(World& world, const std::string& explicit_path,
                           const std::string& working_directory,
                           const config::Overrides& overrides) {
  GODWIT_TRY(const config::ConfigFile file,
             config::find_config_file(world, kProgram, explicit_path, working_directory));
  GODWIT_TRY(Config loaded, parse_config(world, file.text, file.path, overrides));
  GODWIT_CHECK(config::check_inline_secret(world.disk(), loaded));
  std::string& data_dir = loaded.node.data_dir;
  if (!data_dir.starts_with('/')) data_dir = fmt::format("{}/{}", working_directory, data_dir);
  return loaded;
}

std::vector<config::SectionInfo> config_sections() {
  return {info_of("node", node_keys()), info_of("api", api_keys()),
          info_of("log", config::log_keys()), info_of("postgres.NAME", cluster_keys())};
}

}  // namespace godwit::pg
