#include "config/cluster_starter.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <optional>
#include <set>
#include <utility>

#include "base/integer.h"
#include "config/tool_configs.h"
#include "http/calls.h"
#include "http/certificates.h"
#include "world/disk.h"

namespace godwit::config {
namespace {

constexpr std::uint16_t kNodePort = 7071;
constexpr std::uint16_t kEtcdClientPort = 2379;
constexpr std::uint16_t kEtcdPeerPort = 2380;
/// Each further node on the same host adds this number to all default ports.
constexpr int kPortStep = 10;
constexpr std::size_t kMaxEtcdMembers = 5;
/// This file next to the CA keeps the shared name, so that a renewal cannot drop the name.
constexpr const char* kSharedNameFile = "/shared_name";

constexpr std::string_view kClusterTemplate =
    R"(# All nodes use this file. Start each with: godwit run --node NAME
# {{node}} stands for that name.

{nodes}[groups.{group_key}]
primary = "{primary}"
targets = [{targets}]
{shards}{write_settings}nodes_token = "file:{dir}/secrets/nodes_token"
nodes_certificate = "{dir}/{{node}}/node.pem"
nodes_client_ca = "{dir}/ca.pem"
{coordinator}
[node]
data_dir = {data_dir}
ca_file = "{dir}/ca.pem"
cluster_secret = "file:{dir}/secrets/cluster_secret"

[api]
listen = {api_listen}
certificate_file = "{dir}/{{node}}/node.pem"
operate_token = "file:{dir}/secrets/api_token"
metrics_token = "file:{dir}/secrets/metrics_token"

[s3]
listen = {s3_listen}
certificate_file = "{dir}/{{node}}/node.pem"
new_buckets_in = {group}

[s3.keys.{key}]
secret_key = "file:{dir}/secrets/s3_secret"
all = ["*"]
)";

constexpr std::string_view kEtcdTemplate = R"(ETCD_NAME={name}
ETCD_DATA_DIR={data_dir}
ETCD_LISTEN_CLIENT_URLS=https://{client_listen}
ETCD_ADVERTISE_CLIENT_URLS={client_url}
ETCD_LISTEN_PEER_URLS=https://{peer_listen}
ETCD_INITIAL_ADVERTISE_PEER_URLS={peer_url}
ETCD_INITIAL_CLUSTER={members}
ETCD_INITIAL_CLUSTER_TOKEN=godwit
ETCD_AUTO_COMPACTION_RETENTION=1h
ETCD_CERT_FILE={dir}/{name}/etcd.pem
ETCD_KEY_FILE={dir}/{name}/etcd.pem
ETCD_TRUSTED_CA_FILE={dir}/ca.pem
ETCD_CLIENT_CERT_AUTH=true
ETCD_PEER_CERT_FILE={dir}/{name}/etcd.pem
ETCD_PEER_KEY_FILE={dir}/{name}/etcd.pem
ETCD_PEER_TRUSTED_CA_FILE={dir}/ca.pem
ETCD_PEER_CLIENT_CERT_AUTH=true
)";

struct PlannedNode {
  std::string name;
  std::string host;
  std::uint16_t port = 0;          ///< for the other nodes; 0: the default
  int offset = 0;                  ///< added to the default ports
  std::string shared_region = {};  ///< empty: the node is a region of its own
  bool runs_etcd = false;

  [[nodiscard]] std::uint16_t port_for(std::uint16_t base) const {
    return static_cast<std::uint16_t>(base + offset);
  }
  [[nodiscard]] std::string url_at(std::uint16_t base) const {
    return "https://" + ListenAt{host, port_for(base)}.to_string();
  }
  [[nodiscard]] std::string url() const {
    return port == 0 ? url_at(kNodePort) : "https://" + ListenAt{host, port}.to_string();
  }
  [[nodiscard]] bool is_loopback() const { return listen_for(host, 0).is_loopback(); }
  [[nodiscard]] bool shares_machine() const { return offset > 0 || is_loopback(); }
  /// Returns this node's variant of the `shared` listen address.
  [[nodiscard]] std::string listen(const ListenAt& shared) const {
    return ListenAt{is_loopback() ? listen_for(host, 0).address : shared.address,
                    port_for(shared.port)}
        .to_string();
  }
};

struct PlannedRegion {
  std::string name;  ///< also the name of the store
  bool is_shared = false;
  std::vector<std::size_t> nodes = {};  ///< indexes into `ClusterPlan::nodes`
  std::string store = {};
  std::string catalog = {};
};

struct ClusterPlan {
  const ClusterStarter& starter;
  std::vector<PlannedNode> nodes = {};
  std::vector<PlannedRegion> regions = {};
  ListenAt api = {};
  ListenAt s3 = {};
  std::string data_dir = {};
  std::optional<StoreSpec> witness = {};

  [[nodiscard]] bool has_shared_machine() const {
    return std::ranges::any_of(nodes, &PlannedNode::shares_machine);
  }
  /// Returns the setting `data_dir`, which may contain "{node}", for files that are in `directory`.
  [[nodiscard]] std::string data_dir_for(const std::string& directory) const {
    if (!data_dir.empty()) return data_dir;
    return has_shared_machine() ? directory + "/{node}/data" : NodeConfig().data_dir;
  }
};

std::unexpected<Error> invalid(const std::string& message, const char* hint) {
  return fail(Error(Code::invalid_argument, message).with_hint(hint));
}

std::string with_region_name(std::string text, const std::string& name) {
  constexpr std::string_view kPlaceholder = "{region}";
  for (auto at = text.find(kPlaceholder); at != std::string::npos;
       at = text.find(kPlaceholder, at)) {
    text.replace(at, kPlaceholder.size(), name);
  }
  return text;
}

bool is_word(std::string_view text, std::string_view punctuation) {
  return !text.empty() && std::ranges::all_of(text, [punctuation](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || punctuation.contains(c);
  });
}

Result<void> check_shared_name(const std::string& name, std::string_view source) {
  if (is_word(name, "-_.")) return {};
  return fail(Error(Code::invalid_argument, fmt::format("{}: '{}' is not a DNS name", source, name))
                  .with_hint("give one name without a port, such as s3.example.com"));
}

Result<PlannedNode> parse_node(const std::string& text) {
  const std::size_t equals = text.find('=');
  PlannedNode node{.name = text.substr(0, equals), .host = text.substr(equals + 1)};
  bool is_valid = equals != std::string::npos && is_word(node.name, "-_");
  if (node.name == "secrets" || node.name == kMonitoringFolder || node.name == "all") {
    return fail(Code::invalid_argument, fmt::format("the node name '{}' is reserved", node.name));
  }
  const std::size_t colon = node.host.rfind(':');
  if (colon != std::string::npos && !node.host.ends_with(']')) {
    is_valid =
        is_valid && parse_integer_into(node.host.substr(colon + 1), node.port) && node.port != 0;
    node.host.resize(colon);
  }
  const bool is_v6 = node.host.starts_with('[') && node.host.ends_with(']');
  if (is_v6) node.host = node.host.substr(1, node.host.size() - 2);
  const bool is_wildcard = node.host == "0.0.0.0" || node.host == "::";
  if (is_valid && !is_wildcard && is_word(node.host, is_v6 ? ":." : "-_.")) return node;
  return fail(Error(Code::invalid_argument, fmt::format("'{}' is not NAME=HOST[:PORT]", text))
                  .with_hint("such as nyc3=nyc3.example.com"));
}

/// Parses [REGION/]NAME=HOST[:PORT].
Result<PlannedNode> parse_node_with_region(const std::string& text) {
  const std::size_t slash = text.find('/');
  if (slash >= text.find('=')) return parse_node(text);
  GODWIT_TRY(PlannedNode node, parse_node(text.substr(slash + 1)));
  node.shared_region = text.substr(0, slash);
  if (is_word(node.shared_region, "-_")) return node;
  return invalid(fmt::format("'{}' is not NAME=HOST[:PORT] or REGION/NAME=HOST[:PORT]", text),
                 "such as fra/fra-1=10.0.1.5");
}

Result<void> plan_node(ClusterPlan& plan, const std::string& text) {
  GODWIT_TRY(PlannedNode node, parse_node_with_region(text));
  for (const PlannedNode& other : plan.nodes) {
    if (other.name == node.name) {
      return fail(Code::invalid_argument, fmt::format("--nodes lists '{}' twice", node.name));
    }
    if (other.is_loopback() != node.is_loopback()) {
      return fail(Code::invalid_argument,
                  "--nodes mixes loopback addresses with other hosts, which cannot reach them");
    }
    if (other.host == node.host) node.offset += kPortStep;
  }
  const bool is_shared = !node.shared_region.empty();
  const std::string& name = is_shared ? node.shared_region : node.name;
  auto region = std::ranges::find(plan.regions, name, &PlannedRegion::name);
  if (region == plan.regions.end()) {
    region = plan.regions.insert(region, PlannedRegion{.name = name, .is_shared = is_shared});
  }
  if (region->is_shared != is_shared) {
    return invalid(fmt::format("'{}' names a region, and a node outside that region", name),
                   "write REGION/NAME=HOST for every node of the region");
  }
  region->nodes.push_back(plan.nodes.size());
  plan.nodes.push_back(std::move(node));
  return {};
}

Result<void> plan_store(ClusterPlan& plan, PlannedRegion& region, const std::string& url,
                        const std::string& working_directory) {
  if (region.is_shared && url.contains("{node}")) {
    return invalid(
        fmt::format("the nodes of '{}' share one store, but STORE contains {{node}}", region.name),
        "write {region} instead");
  }
  const std::string own_url = with_node_name(with_region_name(url, region.name), region.name);
  GODWIT_TRY(const StoreSpec spec, parse_store_url(own_url, working_directory));
  if (region.is_shared && spec.scheme != "s3" && spec.scheme != "azure") {
    return invalid(
        fmt::format("the nodes of '{}' cannot share a {}: store", region.name, spec.scheme),
        "give that region an S3 or Azure store");
  }
  if (spec.scheme != "file" && !spec.prefix.empty() && !spec.prefix.ends_with('/')) {
    return invalid(fmt::format("the prefix '{}' is not a folder", spec.prefix),
                   "end the path in the store's url with '/'");
  }
  const std::string store = spec.to_url();
  const PlannedNode& node = plan.nodes[region.nodes.front()];
  for (const PlannedRegion& other : plan.regions) {
    const bool is_same_machine =
        plan.nodes[other.nodes.front()].host == node.host || node.is_loopback();
    if (other.store != store || (spec.on_disk() && !is_same_machine)) continue;
    return invalid(
        fmt::format("'{}' and '{}' would share the store {}", other.name, region.name, store),
        "put {region} in STORE, or give one STORE per region");
  }
  region.store = store;
  return {};
}

Result<void> plan_catalogs(ClusterPlan& plan) {
  const std::vector<std::string>& urls = plan.starter.catalogs;
  std::size_t shared = 0;
  for (PlannedRegion& region : plan.regions) {
    if (!region.is_shared) continue;
    if (urls.empty()) {
      return invalid(fmt::format("the nodes of '{}' need a shared catalog", region.name),
                     "add --catalog postgres://USER@HOST/DATABASE");
    }
    region.catalog = with_region_name(urls[shared++ % urls.size()], region.name);
    if (region.catalog.contains("{node}")) {
      return invalid("the nodes of a region share one catalog, but --catalog contains {node}",
                     "write {region} instead");
    }
  }
  if (urls.size() == shared || (urls.size() == 1 && shared > 1)) return {};
  return invalid(fmt::format("the number of catalogs is {}, but that of shared regions is {}",
                             urls.size(), shared),
                 "give --catalog once, or once per REGION in --nodes REGION/NAME=HOST");
}

/// Selects the nodes that run etcd: the first of each region, or the nodes of the only region.
Result<void> plan_etcd(ClusterPlan& plan) {
  if (!plan.starter.etcd.empty()) return {};
  const bool is_required = std::ranges::any_of(plan.regions, &PlannedRegion::is_shared);
  if (!plan.starter.witness.empty()) {
    if (!is_required) return {};
    return invalid("a region of several nodes needs etcd instead of a witness", "remove --witness");
  }
  std::vector<std::size_t> members;
  for (const PlannedRegion& region : plan.regions) members.push_back(region.nodes.front());
  if (plan.regions.size() == 1) members = plan.regions.front().nodes;
  // With two sites, etcd would stop the group whenever the site with its only member is lost.
  if (members.size() < 3) {
    if (!is_required) return {};
    return invalid("a region of several nodes needs etcd, with members at three locations",
                   "add --etcd URL, or list three regions, or one region of three nodes");
  }
  // An even number of etcd members tolerates no more failures than one member fewer.
  if (members.size() % 2 == 0) members.pop_back();
  members.resize(std::min(members.size(), kMaxEtcdMembers));
  for (const std::size_t index : members) plan.nodes[index].runs_etcd = true;
  return {};
}

Result<void> check_distinct_ports(const ClusterPlan& plan) {
  std::set<std::pair<std::string, std::uint16_t>> used;
  for (const PlannedNode& node : plan.nodes) {
    const std::string host = node.is_loopback() ? listen_for(node.host, 0).address : node.host;
    std::vector<std::uint16_t> ports{node.port == 0 ? node.port_for(kNodePort) : node.port,
                                     node.port_for(plan.api.port), node.port_for(plan.s3.port)};
    if (node.runs_etcd) {
      ports.insert(ports.end(), {node.port_for(kEtcdClientPort), node.port_for(kEtcdPeerPort)});
    }
    for (const std::uint16_t port : ports) {
      if (port == 0 || used.emplace(host, port).second) continue;
      return fail(
          Error(Code::invalid_argument,
                fmt::format("'{}': port {} of {} would be used twice", node.name, port, host))
              .with_hint("omit PORT, and use the same HOST for all nodes of one machine"));
    }
  }
  return {};
}

/// Returns the witness at `url`, with the credentials from the environment.
Result<StoreSpec> plan_witness(World& world, const ClusterPlan& plan, const std::string& url) {
  GODWIT_TRY(StoreSpec spec, parse_store_url(url, "/"));
  if (std::ranges::count(plan.nodes, "witness", &PlannedNode::name) > 0) {
    return fail(Code::invalid_argument, "the node name 'witness' is reserved");
  }
  const std::string access_key = world.environment("WITNESS_ACCESS_KEY").value_or("");
  const std::string secret_key = world.environment("WITNESS_SECRET_KEY").value_or("");
  if (access_key.empty() != secret_key.empty()) {
    return fail(Code::invalid_argument, "set both $WITNESS_ACCESS_KEY and $WITNESS_SECRET_KEY");
  }
  if (!access_key.empty()) spec.secrets = {{"access_key", access_key}, {"secret_key", secret_key}};
  return spec;
}

Result<ClusterPlan> plan_cluster(World& world, const ClusterStarter& starter,
                                 const std::string& working_directory) {
  const std::vector<std::string>& stores = starter.group.stores;
  if (starter.nodes.size() < 2)
    return fail(Code::invalid_argument, "--nodes needs at least two nodes");
  if (!starter.shared_name.empty()) {
    GODWIT_CHECK(check_shared_name(starter.shared_name, "--shared-name"));
  }
  ClusterPlan plan{.starter = starter};
  GODWIT_TRY(plan.api, parse_listen(starter.group.api_listen));
  GODWIT_TRY(plan.s3, parse_listen(starter.group.s3_listen));
  for (const std::string& node : starter.nodes) GODWIT_CHECK(plan_node(plan, node));
  if (stores.size() != 1 && stores.size() != plan.regions.size()) {
    return fail(Code::invalid_argument, "give one STORE for all regions, or one STORE per region");
  }
  for (std::size_t i = 0; i < plan.regions.size(); ++i) {
    GODWIT_CHECK(plan_store(plan, plan.regions[i], stores[i % stores.size()], working_directory));
  }
  GODWIT_CHECK(plan_catalogs(plan));
  GODWIT_CHECK(plan_etcd(plan));
  GODWIT_CHECK(check_distinct_ports(plan));
  if (!starter.witness.empty()) {
    GODWIT_TRY(plan.witness, plan_witness(world, plan, starter.witness));
  }
  if (!starter.group.data_dir.empty()) {
    plan.data_dir = std::filesystem::path(working_directory) / starter.group.data_dir / "{node}";
  }
  return plan;
}

std::string render_node(const ClusterPlan& plan, const PlannedNode& node) {
  std::string text = fmt::format("[nodes.{}]\nurl = \"{}\"\n", node.name, node.url());
  if (!node.shared_region.empty()) text += fmt::format("region = \"{}\"\n", node.shared_region);
  if (node.shares_machine()) {
    text += fmt::format("api_listen = \"{}\"\ns3_listen = \"{}\"\n", node.listen(plan.api),
                        node.listen(plan.s3));
  }
  return text + "\n";
}

/// Returns the tables of the region's nodes and of its store.
std::string render_region(const ClusterPlan& plan, const PlannedRegion& region) {
  std::string text;
  for (const std::size_t index : region.nodes) text += render_node(plan, plan.nodes[index]);
  text += fmt::format("[stores.{0}]\n{1} = \"{0}\"\nurl = {2}\n", region.name,
                      region.is_shared ? "region" : "node", toml_string(region.store));
  if (region.is_shared) text += fmt::format("catalog = {}\n", toml_string(region.catalog));
  return text + "\n";
}

/// Returns the last lines of the group's table, and the witness's table. `dir` is escaped for TOML.
std::string render_coordinator(const ClusterPlan& plan, const std::string& dir) {
  if (plan.witness) {
    std::string text = fmt::format("coordinator = \"witness\"\n\n[stores.witness]\nurl = {}\n",
                                   toml_string(plan.witness->to_url()));
    for (const auto& [name, value] : plan.witness->secrets) {
      text += fmt::format("{0} = \"file:{1}/secrets/witness_{0}\"\n", name, dir);
    }
    return text;
  }
  std::vector<std::string> etcd;
  for (const std::string& endpoint : plan.starter.etcd) etcd.push_back(toml_string(endpoint));
  for (const PlannedNode& node : plan.nodes) {
    if (node.runs_etcd) etcd.push_back(toml_string(node.url_at(kEtcdClientPort)));
  }
  if (etcd.empty()) return "# Failover is manual until `coordinator` names a witness bucket.\n";
  const std::string& prefix = plan.starter.etcd_prefix;
  return fmt::format("etcd = [{}]\n{}etcd_certificate = \"{}/{{node}}/node.pem\"\n",
                     fmt::join(etcd, ", "),
                     prefix.empty() ? "" : "etcd_prefix = " + toml_string(prefix) + "\n", dir);
}

/// Returns the config for files that are in `directory`.
std::string render_cluster(const ClusterPlan& plan, const std::string& directory) {
  const Starter& group = plan.starter.group;
  const std::string shards =
      plan.starter.shards == 1
          ? ""
          : fmt::format("shards = {}  # cannot change later\n", plan.starter.shards);
  std::string nodes;
  std::vector<std::string> targets;
  for (const PlannedRegion& region : plan.regions) {
    if (!nodes.empty()) targets.push_back(fmt::format(R"({{ store = "{}" }})", region.name));
    nodes += render_region(plan, region);
  }
  const std::string quoted = toml_string(directory);
  const std::string dir = quoted.substr(1, quoted.size() - 2);
  return fmt::format(
      kClusterTemplate, fmt::arg("nodes", nodes), fmt::arg("primary", plan.regions.front().name),
      fmt::arg("shards", shards), fmt::arg("targets", fmt::to_string(fmt::join(targets, ", "))),
      fmt::arg("write_settings", render_write_settings(group, plan.regions.size())),
      fmt::arg("dir", dir), fmt::arg("coordinator", render_coordinator(plan, dir)),
      fmt::arg("data_dir", toml_string(plan.data_dir_for(directory))),
      fmt::arg("group", toml_string(plan.starter.group_name)),
      fmt::arg("group_key", toml_key(plan.starter.group_name)),
      fmt::arg("api_listen", toml_string(group.api_listen)),
      fmt::arg("s3_listen", toml_string(group.s3_listen)), fmt::arg("key", Starter::kAccessKey));
}

std::string render_etcd(const ClusterPlan& plan, const PlannedNode& node,
                        const std::string& directory) {
  std::vector<std::string> members;
  for (const PlannedNode& other : plan.nodes) {
    if (other.runs_etcd) members.push_back(other.name + "=" + other.url_at(kEtcdPeerPort));
  }
  const std::string data_dir = plan.has_shared_machine()
                                   ? fmt::format("{}/{}/etcd", directory, node.name)
                                   : "/var/lib/etcd/godwit";
  const auto listen = [&node](std::uint16_t base) {
    return listen_for(node.host, node.port_for(base)).to_string();
  };
  return fmt::format(kEtcdTemplate, fmt::arg("name", node.name), fmt::arg("data_dir", data_dir),
                     fmt::arg("client_listen", listen(kEtcdClientPort)),
                     fmt::arg("client_url", node.url_at(kEtcdClientPort)),
                     fmt::arg("peer_listen", listen(kEtcdPeerPort)),
                     fmt::arg("peer_url", node.url_at(kEtcdPeerPort)),
                     fmt::arg("members", fmt::to_string(fmt::join(members, ","))),
                     fmt::arg("dir", directory));
}

/// Checks that neither the config `file` nor a tool config of another origin would be replaced.
Result<void> check_destination(World& world, const ClusterStarter& starter,
                               const std::string& file) {
  const auto exists = [](const std::string& path) {
    return fail(Error(Code::precondition_failed, path + " already exists")
                    .with_hint("nothing was written; choose another folder with --config"));
  };
  if (world.disk().stat(file)) return exists(file);
  const std::string directory = std::filesystem::path(file).parent_path();
  GODWIT_TRY(const auto foreign, find_foreign_tool_config(world.disk(), directory));
  if (foreign) return exists(*foreign);
  if (starter.install_dir.empty() || starter.install_dir.starts_with('/')) return {};
  return fail(Code::invalid_argument, "--install-dir must be an absolute path");
}

Result<void> save_text(World& world, const std::string& path, const std::string& text,
                       Access access) {
  GODWIT_CHECK(
      world.disk().make_directory(std::filesystem::path(path).parent_path(), Access::shared));
  GODWIT_CHECK(replace_file(world.disk(), path, as_bytes(text), access));
  return {};
}

/// Writes the tools' files to `directory`, which holds the CA and the secrets.
Result<void> save_tool_configs(World& world, const ClusterPlan& plan, const std::string& directory,
                               const std::string& installed) {
  ClusterAccess cluster{.directory = installed};
  for (const PlannedNode& node : plan.nodes) {
    // "localhost" can also resolve to ::1, where the node does not listen.
    const std::string host = node.is_loopback() ? listen_for(node.host, 0).address : node.host;
    cluster.nodes.push_back({.name = node.name,
                             .api = {host, node.port_for(plan.api.port)},
                             .s3 = {host, node.port_for(plan.s3.port)}});
  }
  GODWIT_TRY(cluster.ca_certificate, read_file(world.disk(), directory + "/ca.pem", kMiB));
  GODWIT_TRY(const std::string tokens,
             read_file(world.disk(), directory + "/secrets/metrics_token", kKiB));
  cluster.metrics_token = http::first_token(tokens);
  for (const auto& [path, text, access] : render_tool_configs(cluster)) {
    GODWIT_CHECK(save_text(world, fmt::format("{}/{}", directory, path), text, access));
  }
  return {};
}

Result<void> create_ca(World& world, const std::string& directory) {
  if (world.disk().stat(directory + "/ca.pem")) return {};
  if (world.disk().stat(directory + "/ca.key")) {
    return fail(Error(Code::precondition_failed, directory + "/ca.key exists without ca.pem")
                    .with_hint("add the CA's certificate as ca.pem, or move the key away"));
  }
  GODWIT_TRY(const http::Identity ca, http::make_ca("godwit CA", world.wall_now()));
  GODWIT_CHECK(save_text(world, directory + "/ca.key", ca.key, Access::owner_only));
  return save_text(world, directory + "/ca.pem", ca.certificate, Access::shared);
}

/// Returns the hosts that node.pem covers: the node's own, and the saved shared name, if any.
Result<std::vector<std::string>> hosts_of_node(World& world, const std::string& directory,
                                               const PlannedNode& node) {
  const std::string file = directory + kSharedNameFile;
  Result<std::string> name = read_file(world.disk(), file, kKiB);
  if (!name && name.error().code() == Code::not_found) return std::vector{node.host};
  GODWIT_CHECK(name);
  name->erase(name->find_last_not_of("\r\n") + 1);
  GODWIT_CHECK(check_shared_name(*name, file));
  return std::vector{node.host, *name};
}

/// Writes node.pem, and etcd.pem for an etcd member, which runs as another user.
Result<void> issue_for(World& world, const std::string& directory, const PlannedNode& node) {
  GODWIT_TRY(const auto key, read_secret_if_there(world.disk(), directory + "/ca.key", kMiB));
  if (!key) {
    return fail(Error(Code::not_found, directory + "/ca.key does not exist")
                    .with_hint("use --config with the file that `godwit init --nodes` wrote"));
  }
  http::Identity ca{.key = *key};
  GODWIT_TRY(ca.certificate, read_file(world.disk(), directory + "/ca.pem", kMiB));
  GODWIT_TRY(const auto node_hosts, hosts_of_node(world, directory, node));
  for (const std::string_view user : {"node", "etcd"}) {
    if (user == "etcd" && !node.runs_etcd) continue;
    const auto hosts = user == "node" ? node_hosts : std::vector{node.host};
    GODWIT_TRY(const http::Identity own,
               http::issue_certificate(ca, node.name, hosts, world.wall_now()));
    GODWIT_CHECK(save_text(world, fmt::format("{}/{}/{}.pem", directory, node.name, user),
                           own.certificate + own.key, Access::owner_only));
  }
  return {};
}

}  // namespace

Result<std::vector<StartedNode>> write_cluster(World& world, const ClusterStarter& starter,
                                               const std::string& file,
                                               const std::string& working_directory) {
  GODWIT_CHECK(check_destination(world, starter, file));
  const std::string directory = std::filesystem::path(file).parent_path();
  const std::string& installed = starter.install_dir.empty() ? directory : starter.install_dir;
  GODWIT_TRY(const ClusterPlan plan, plan_cluster(world, starter, working_directory));
  GODWIT_CHECK(create_ca(world, directory));
  if (!starter.shared_name.empty()) {
    GODWIT_CHECK(
        save_text(world, directory + kSharedNameFile, starter.shared_name + "\n", Access::shared));
  }
  for (const char* const name :
       {"cluster_secret", "nodes_token", "api_token", "metrics_token", "s3_secret"}) {
    GODWIT_CHECK(create_secret(world, directory + "/secrets", directory + "/secrets/" + name));
  }
  if (plan.witness) {
    for (const auto& [name, value] : plan.witness->secrets) {
      GODWIT_CHECK(save_text(world, fmt::format("{}/secrets/witness_{}", directory, name),
                             value + "\n", Access::owner_only));
    }
  }
  std::vector<StartedNode> started;
  for (const PlannedNode& node : plan.nodes) {
    GODWIT_CHECK(issue_for(world, directory, node));
    GODWIT_CHECK(parse_config(world, render_cluster(plan, directory), "the generated config",
                              choose_node(node.name), working_directory));
    if (node.runs_etcd) {
      GODWIT_CHECK(save_text(world, fmt::format("{}/{}/etcd.env", directory, node.name),
                             render_etcd(plan, node, installed), Access::shared));
    }
    started.push_back({.name = node.name,
                       .url = node.url(),
                       .api_url = node.url_at(plan.api.port),
                       .s3_url = node.url_at(plan.s3.port),
                       .runs_etcd = node.runs_etcd});
  }
  GODWIT_CHECK(save_tool_configs(world, plan, directory, installed));
  GODWIT_CHECK(save_text(world, file, render_cluster(plan, installed), Access::shared));
  return started;
}

Result<FirstSite> plan_first_site(World& world, const ClusterStarter& starter,
                                  const std::string& file, const std::string& working_directory) {
  GODWIT_CHECK(check_destination(world, starter, file));
  GODWIT_TRY(const ClusterPlan plan, plan_cluster(world, starter, working_directory));
  const std::string directory = std::filesystem::path(file).parent_path();
  const std::string& installed = starter.install_dir.empty() ? directory : starter.install_dir;
  const PlannedRegion& first = plan.regions.front();
  const std::string& node = plan.nodes[first.nodes.front()].name;
  return FirstSite{.name = first.name,
                   .node = node,
                   .store = first.store,
                   .data_dir = with_node_name(plan.data_dir_for(installed), node),
                   .secrets_dir = directory + "/secrets",
                   .witness = plan.witness};
}

Result<StartedNode> write_node_certificate(World& world, const std::string& directory,
                                           const std::string& node) {
  GODWIT_TRY(PlannedNode planned, parse_node(node));
  planned.runs_etcd =
      world.disk().stat(fmt::format("{}/{}/etcd.pem", directory, planned.name)).has_value();
  GODWIT_CHECK(issue_for(world, directory, planned));
  return StartedNode{.name = planned.name, .url = planned.url()};
}

}  // namespace godwit::config
