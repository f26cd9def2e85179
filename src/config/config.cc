#include "config/config.h"

#include <fmt/format.h>
#include <toml++/toml.h>
#include <algorithm>
#include <ranges>

#include "base/suggest.h"
#include "base/text.h"
#include "config/common/table_reader.h"
#include "config/keys.h"
#include "config/node_view.h"
#include "http/transport.h"
#include "objects/notifications.h"
#include "store/coding/coding_spec.h"
#include "store/objects.h"
#include "store/shard.h"

namespace godwit::config {
namespace {

const std::vector<std::string> kSections = {"node",   "nodes",  "api",      "s3",   "log",
                                            "stores", "groups", "identity", "trace"};

template <class T, class Less>
std::vector<std::string> names_of(const std::map<std::string, T, Less>& by_name) {
  const auto names = std::views::keys(by_name);
  return {names.begin(), names.end()};
}

/// Returns the URL at which the other nodes of a group reach `node`.
Result<std::string> peer_url(const NodeEntry& node) {
  GODWIT_TRY(const http::Url url, http::parse_url(node.url));
  return url.endpoint.to_string() + (url.target == "/" ? "" : url.target);
}

/// Returns the address on which `node` listens for the other nodes of a group.
Result<std::string> peer_listen_address(const NodeEntry& node) {
  GODWIT_TRY(const http::Url url, http::parse_url(node.url));
  ListenAt at = listen_for(url.endpoint.host, url.endpoint.port);
  if (!node.listen.empty()) {
    GODWIT_TRY(at, parse_listen(node.listen));
  }
  return at.to_string();
}

std::unexpected<Error> unsuitable(const std::string& message, const char* hint) {
  return fail(Error(Code::invalid_argument, message).with_hint(hint));
}

/// Checks that one of this node's stores can be divided and shared as `layout` demands.
Result<void> check_suits(const Layout& layout, const std::string& name, const StoreSpec& spec,
                         const std::string& catalog) {
  if (layout.shards > 1 && spec.scheme == "rocksdb")
    return unsuitable(fmt::format("the RocksDB store {} cannot have shards", name),
                      "use a directory");
  if (layout.region.empty()) return {};
  if (!layout.shared_stores.contains(name)) {
    return unsuitable(fmt::format("[stores.{}] has one node, whose other store is shared", name),
                      "give the store a node of its own");
  }
  if (spec.scheme != "s3" && spec.scheme != "azure") {
    return unsuitable(fmt::format("several nodes cannot share the {}: store {}", spec.scheme, name),
                      "use an S3 or Azure store, or give the store a `node`");
  }
  if (!catalog.empty()) return {};
  return unsuitable(fmt::format("the nodes that share the store {} need a shared catalog", name),
                    "add catalog = \"postgres://HOST/DATABASE\"");
}

bool has_shared_store(const Layout& layout, const GroupConfig& group) {
  return std::ranges::any_of(group.stores, [&](const StoreConfig& store) {
    return layout.shared_stores.contains(store.name);
  });
}

/// Takes the settings with which the nodes find and call owners from a group with a shared store.
Result<void> adopt_coordination(const GroupConfig& group, Layout& layout) {
  if (group.etcd.endpoints.empty() || group.nodes.token.empty())
    return unsuitable("a region of several nodes needs etcd and a token",
                      "set `etcd` and `nodes_token`");
  const auto settings = [](const NodeLink& link, const EtcdConfig& etcd) {
    return std::tie(link.token, link.certificate_file, link.client_ca_file, etcd.endpoints,
                    etcd.prefix, etcd.user);
  };
  if (!layout.etcd.endpoints.empty() &&
      settings(layout.link, layout.etcd) != settings(group.nodes, group.etcd)) {
    return unsuitable("the groups of a region of several nodes differ in etcd or nodes_token",
                      "give all these groups the same etcd and nodes_* keys");
  }
  layout.link = group.nodes;
  layout.etcd = group.etcd;
  return {};
}

/// Reads one file. Every error names the file, the line and the key.
class Reader : private TableReader {
 public:
  Reader(World& world, const std::string& working_directory, Config& config)
      : TableReader(world, config), working_directory_(working_directory), config_(config) {}

  /// Reads the [nodes.NAME] tables, which may be absent.
  [[nodiscard]] Result<std::map<std::string, NodeEntry>> read_nodes(const toml::table& root);
  /// Reads [node], [api], [log], [trace] and [stores], and rejects unknown sections.
  [[nodiscard]] Result<void> read(const toml::table& root, const Overrides& overrides);
  /// Call after `read`.
  [[nodiscard]] Result<void> read_groups(const toml::table& root);
  /// Call after `read_groups`.
  [[nodiscard]] Result<void> read_s3(const toml::table& root);
  /// Call after `read_s3`.
  [[nodiscard]] Result<void> read_providers(const toml::table& root) {
    return read_named(root.get("identity"), "identity", &Reader::read_provider);
  }

 private:
  Result<void> read_provider(const std::string& issuer, const toml::node& node);
  Result<void> read_node(const std::string& name, const toml::node& node);
  Result<void> read_store(const std::string& name, const toml::node& node);
  Result<void> read_group(const std::string& name, const toml::node& node);
  Result<void> read_bucket(const std::string& name, const toml::node& node);
  Result<void> read_access_key(const std::string& name, const toml::node& node);
  Result<void> read_webhook(const std::string& name, const toml::node& node);
  Result<void> read_locations(const toml::node& node);
  [[nodiscard]] Result<void> check_group(const std::string& name, const toml::node& node) const;
  using ReadMember = Result<void> (Reader::*)(const std::string& name, const toml::node& node);
  Result<void> read_named(const toml::node* tables, const std::string& path, ReadMember read_one) {
    return for_each_table(tables, path, std::bind_front(read_one, this));
  }
  Result<void> read_members(const toml::table& table, GroupDraft& draft);
  Result<StoreConfig> read_entry(const toml::table& entry, const std::string& group);
  Result<StoreConfig> read_primary(const toml::table& table, const std::string& group);
  Result<void> read_targets(const toml::node& targets, ReplicationConfig& group);
  Result<void> read_node_link(const toml::table& table, GroupDraft& draft) const;
  Result<void> read_layout(GroupDraft& draft);
  Result<void> read_coordinator(const toml::table& table, GroupDraft& draft) const;
  Result<void> read_detection(const toml::table& table, GroupDraft& draft) const;
  /// Checks that [stores.`name`] exists. The key `key` of `table` refers to that store.
  Result<void> check_store(const std::string& name, const toml::table& table,
                           const char* key) const;
  /// Fills in the location of `member`, given its name.
  Result<void> locate(StoreConfig& member, const toml::table& table, const char* key) const;

  const std::string& working_directory_;
  Config& config_;
  std::map<std::string, NodeEntry> nodes_;
  std::map<std::string, std::string> node_of_store_;
  std::set<std::string> shared_stores_;
  std::set<std::string> all_groups_;  ///< including those that have no store on this node
};

Result<void> Reader::read(const toml::table& root, const Overrides& overrides) {
  GODWIT_CHECK(check_sections(root, kSections));
  const std::vector<BoundTable> sections = {{"node", node_keys(), config_.node},
                                            {"api", api_keys(), config_.api},
                                            {"log", log_keys(), config_.log},
                                            {"trace", trace_keys(), config_.trace}};
  GODWIT_CHECK(read_sections(kGodwit, root, overrides, sections));
  return read_named(root.get("stores"), "stores", &Reader::read_store);
}

Result<std::map<std::string, NodeEntry>> Reader::read_nodes(const toml::table& root) {
  if (const toml::table* const groups = root["groups"].as_table()) {
    std::map<toml::source_position, std::string> in_file_order;
    for (const auto& [name, group] : *groups) {
      all_groups_.emplace(name.str());
      in_file_order[group.source().begin] = name.str();
    }
    // All nodes must agree on this name, also while a rolling restart adds a group.
    if (!in_file_order.empty()) config_.layout.service = in_file_order.begin()->second;
  }
  GODWIT_CHECK(read_named(root.get("nodes"), "nodes", &Reader::read_node));
  // A reload must ignore the overrides of other nodes, and sees those of this node in their effect.
  std::erase_if(config_.settings, [](const auto& entry) { return !entry.first.ends_with(".url"); });
  return nodes_;
}

Result<void> Reader::read_node(const std::string& name, const toml::node& node) {
  if (name.empty()) return error_at(node, "a node needs a name", "[nodes.NAME]");
  GODWIT_CHECK(read_table(node, node_entry_keys(), "nodes." + name, nodes_[name]));
  if (!nodes_[name].url.empty()) return {};
  return error_at(node, fmt::format("[nodes.{}] has no url", name),
                  "add url = \"https://HOST:7071\"");
}

Result<void> Reader::read_store(const std::string& name, const toml::node& node) {
  StoreDraft draft;
  GODWIT_CHECK(read_table(node, store_keys(), "stores." + name, draft));
  const std::string& default_region = draft.node.empty() ? name : draft.node;
  config_.regions[name] = draft.region.empty() ? default_region : draft.region;
  if (!draft.node.empty()) {
    if (!nodes_.contains(draft.node)) {
      return error_at(*node.as_table()->get("node"),
                      fmt::format("'node': there is no [nodes.{}]", draft.node),
                      nodes_.empty() ? "add that table, or remove the key"
                                     : suggest(draft.node, names_of(nodes_)));
    }
    node_of_store_[name] = draft.node;
    if (draft.node != config_.node.name) return {};
  } else if (has_node_in(nodes_, draft.region)) {
    shared_stores_.insert(name);
    if (draft.region != nodes_.at(config_.node.name).region) return {};
  }
  if (draft.url.empty()) {
    return error_at(node, fmt::format("[stores.{}] has no url", name), "add url = \"s3://BUCKET\"");
  }
  auto spec = parse_store_url(draft.url, working_directory_);
  if (!spec) return error_at(node, spec.error());
  for (const char* option : {"client_cert", "client_key"}) {
    const auto file = spec->options.find(option);
    if (file == spec->options.end() || !file->second.starts_with('/')) continue;
    std::string path;
    auto read = read_path({world(), file->second}, path);
    if (!read) return error_at(node, std::move(read).error().with_context(option));
  }
  spec->secrets = std::move(draft.secrets);
  for (const auto& [option, value] : draft.coding) spec->options[option] = value;
  StoreSpec copy = *spec;
  const auto coding = coding::take_coding(copy);
  if (!coding) return error_at_key(*node.as_table(), coding.error());
  config_.catalogs[name] = std::move(draft.catalog);
  config_.stores[name] = *std::move(spec);
  return {};
}

Result<void> Reader::check_store(const std::string& name, const toml::table& table,
                                 const char* key) const {
  if (config_.regions.contains(name)) return {};
  const toml::node& node = table.contains(key) ? *table.get(key) : table;
  if (name.empty())
    return error_at(node, fmt::format("'{}' is missing", key), fmt::format("{} = \"STORE\"", key));
  return error_at(node, fmt::format("'{}': there is no [stores.{}]", key, name),
                  suggest(name, names_of(config_.regions)));
}

Result<void> Reader::locate(StoreConfig& member, const toml::table& table, const char* key) const {
  GODWIT_CHECK(check_store(member.name, table, key));
  const bool is_shared = shared_stores_.contains(member.name);
  if (is_shared) config_.layout.shared_stores.insert(member.name);
  if (!nodes_.empty() && !is_shared && !node_of_store_.contains(member.name)) {
    return error_at(
        *table.get(key), fmt::format("[stores.{}] has no 'node'", member.name),
        "with [nodes], each store of a group names its node, or the region of its nodes");
  }
  member.region = config_.regions.at(member.name);
  if (const auto local = config_.stores.find(member.name); local != config_.stores.end()) {
    member.url = local->second.to_url();
    member.secrets = local->second.secrets;
    member.catalog = config_.catalogs.at(member.name);
    return {};
  }
  if (is_shared) {
    member.node = fmt::format("http://{}.invalid", member.region);  // the daemon finds the owners
    return {};
  }
  const auto url = peer_url(nodes_.at(node_of_store_.at(member.name)));
  if (!url) return error_at_key(table, url.error());
  member.node = *url;
  return {};
}

/// Reads a table with the target keys.
Result<StoreConfig> Reader::read_entry(const toml::table& entry, const std::string& group) {
  StoreConfig store;
  const std::string path = entry_path(group, entry["store"].value_or(std::string()));
  GODWIT_CHECK(read_table(entry, target_keys(), path, store));
  GODWIT_CHECK(locate(store, entry, "store"));
  return store;
}

/// Reads `primary`, where "NAME" is short for { store = "NAME" }.
Result<StoreConfig> Reader::read_primary(const toml::table& table, const std::string& group) {
  const auto given = table[kPrimary];
  if (given.is_table()) return read_entry(*given.as_table(), group);
  if (given && !given.is_string()) {
    return error_at(*given.node(), "'primary' must be a name or a table",
                    R"("NAME" or { store = "NAME" })");
  }
  StoreConfig store{.name = given.value_or(std::string())};
  GODWIT_CHECK(locate(store, table, kPrimary));
  config_.settings[entry_path(group, store.name) + ".store"] = store.name;
  return store;
}

Result<void> Reader::read_targets(const toml::node& targets, ReplicationConfig& group) {
  const toml::array* array = targets.as_array();
  const auto is_table = [](const toml::node& target) { return target.is_table(); };
  if (array == nullptr || !std::ranges::all_of(*array, is_table)) {
    return error_at(targets, "'targets' must be an array of tables", "[{ store = \"NAME\" }]");
  }
  for (const toml::node& node : *array) {
    GODWIT_TRY(StoreConfig target, read_entry(*node.as_table(), group.name));
    group.targets.push_back(std::move(target));
  }
  return {};
}

/// Converts `primary`, `targets` and `replicas` to the group's list of stores.
Result<void> Reader::read_members(const toml::table& table, GroupDraft& draft) {
  // NOLINTNEXTLINE(*-slicing): only the common settings are copied.
  ReplicationConfig group{draft.config};
  // Read `primary` even if the topology has none, so that the conversion rejects the setting.
  if (group.topology == Topology::primary_replica || table.contains(kPrimary)) {
    GODWIT_TRY(group.primary, read_primary(table, group.name));
    config_.settings[fmt::format("groups.{}.primary", group.name)] = group.primary.name;
  }
  if (const toml::node* targets = table.get(kTargets)) GODWIT_CHECK(read_targets(*targets, group));
  for (const std::string& store : draft.replicas) {
    group.replicas.push_back({.name = store});
    GODWIT_CHECK(locate(group.replicas.back(), table, "replicas"));
  }
  auto converted = to_group_config(group);
  if (!converted) return error_at_key(table, converted.error());
  draft.config = *std::move(converted);
  return {};
}

/// With [nodes], fills in this node's default region, and where it listens for the other nodes.
Result<void> Reader::read_node_link(const toml::table& table, GroupDraft& draft) const {
  if (nodes_.empty()) return {};
  GroupConfig& group = draft.config;
  for (const StoreConfig& store : group.stores) {
    if (group.region.empty() && !store.url.empty()) group.region = store.region;
  }
  if (group.remote_stores().empty() && !has_shared_store(config_.layout, group)) return {};
  const NodeEntry& own = nodes_.at(config_.node.name);
  const auto listen = peer_listen_address(own);
  if (!listen) return error_at_key(table, listen.error());
  group.nodes.listen = *listen;
  if (!own.listen.empty())
    config_.settings[fmt::format("nodes.{}.listen", config_.node.name)] = own.listen;
  return {};
}

Result<void> Reader::read_group(const std::string& name, const toml::node& node) {
  GroupDraft draft;
  GODWIT_CHECK(read_table(node, group_keys(), "groups." + name, draft));
  const toml::table& table = *node.as_table();
  GroupConfig& group = draft.config;
  group.name = name;
  group.region = config_.node.region;
  group.data_dir = fmt::format("{}/{}", config_.node.data_dir, name);
  group.ca_file = config_.node.ca_file;
  group.sheds_overload = true;
  GODWIT_CHECK(read_members(table, draft));
  GODWIT_CHECK(read_node_link(table, draft));
  GODWIT_CHECK(read_coordinator(table, draft));
  GODWIT_CHECK(read_detection(table, draft));
  auto valid = read_layout(draft);
  if (valid) valid = group.validate();
  if (!valid) return error_at_key(table, valid.error());
  for (const GroupConfig& other : config_.groups) {
    const auto tls = [](const NodeLink& link) {
      return std::tie(link.certificate_file, link.key_file, link.client_ca_file);
    };
    if (other.nodes.listen.empty() || group.nodes.listen.empty() ||
        tls(other.nodes) == tls(group.nodes))
      continue;
    return error_at(
        node, fmt::format("the group '{}' uses the same port with other certificates", other.name),
        "give both groups the same nodes_certificate, nodes_key and nodes_client_ca");
  }
  if (!draft.event_webhook.url.empty()) {
    const auto url = http::parse_url(draft.event_webhook.url);
    if (!url)
      return error_at_key(
          table, Error(url.error()).with_context("event_webhook").with_setting("event_webhook"));
    config_.event_webhooks[name] = std::move(draft.event_webhook);
  }
  config_.detect[name] = std::move(draft.detect);
  config_.groups.push_back(std::move(group));
  return {};
}

Result<void> Reader::read_layout(GroupDraft& draft) {
  Layout& layout = config_.layout;
  GroupConfig& group = draft.config;
  if (draft.shards < 1 || draft.shards > Shard::kMaxCount)
    return fail(
        Error(Code::invalid_argument, "'shards' must be from 1 to 64").with_setting("shards"));
  if (!config_.groups.empty() && draft.shards != layout.shards)
    return unsuitable("the groups differ in their number of shards",
                      "give all groups the same `shards`, or run this group in another daemon");
  layout.shards = draft.shards;
  if (layout.link.listen.empty()) layout.link = group.nodes;
  if (layout.is_plain()) return {};
  const bool is_shared = has_shared_store(layout, group);
  if ((is_shared || layout.shards > 1) && group.topology != Topology::primary_replica)
    return unsuitable("shards and regions of several nodes need a group with a primary",
                      "run this group in another daemon");
  std::map<std::string, StoreSpec> own = draft.detect.places;
  for (const auto& [name, other] : config_.detect)
    own.insert(other.places.begin(), other.places.end());
  for (const auto& [name, spec] : own) {
    if (shared_stores_.contains(name)) layout.region = config_.regions.at(name);
  }
  for (const auto& [name, spec] : own)
    GODWIT_CHECK(check_suits(layout, name, spec, config_.catalogs.at(name)));
  while (group.etcd.prefix.ends_with('/')) group.etcd.prefix.pop_back();
  if (is_shared) GODWIT_CHECK(adopt_coordination(group, layout));
  for (const auto& [name, node] : nodes_) {
    layout.nodes[name] = node.url;
    for (const std::string& store : layout.shared_stores) {
      if (config_.regions.at(store) == node.region) layout.sharing_nodes[name] = node.region;
    }
  }
  if (!layout.region.empty() && group.remote_stores().empty()) {
    group.nodes.listen.clear();
    group.etcd.endpoints.clear();
  }
  return {};
}

Result<void> Reader::read_coordinator(const toml::table& table, GroupDraft& draft) const {
  StoreConfig& witness = draft.config.coordinator;
  witness.url = draft.coordinator;
  if (draft.coordinator.empty() || is_store_url(draft.coordinator)) return {};
  GODWIT_CHECK(check_store(draft.coordinator, table, "coordinator"));
  if (node_of_store_.contains(draft.coordinator)) {
    return error_at(*table.get("coordinator"),
                    fmt::format("'coordinator': [stores.{}] has a 'node'", draft.coordinator),
                    "remove that key, because every node calls the witness itself");
  }
  const StoreSpec& spec = config_.stores.at(draft.coordinator);
  witness.url = spec.to_url();
  witness.secrets = spec.secrets;
  return {};
}

/// Fills in how the group detects changes made without godwit, which depends on its store types.
Result<void> Reader::read_detection(const toml::table& table, GroupDraft& draft) const {
  DetectConfig& detect = draft.detect;
  GroupConfig& group = draft.config;
  group.detection.others_write = detect.any();
  detect.primary = group.configured_primary;
  for (const StoreConfig& store : group.stores) {
    if (store.url.empty()) continue;
    GODWIT_TRY(detect.places[store.name], parse_store_url(store.url, "/"));
  }
  // Without a local primary, any local store accepts writes, or may do so after a failover.
  const bool has_local_primary = detect.places.contains(detect.primary);
  const bool writes_to_directory = std::ranges::any_of(detect.places, [&](const auto& store) {
    const bool accepts_writes = !has_local_primary || store.first == detect.primary;
    return accepts_writes && store.second.scheme == "file";
  });
  if (detect.inotify && !writes_to_directory) {
    return error_at(*table.get("detect_changes"),
                    "'detect_changes': inotify works only for directory stores", "webhook, scan");
  }
  if (writes_to_directory) detect.settle = std::chrono::seconds(1);
  group.detection.settle = detect.settle;
  if (detect.scan_interval > Duration::zero()) {
    group.detection.max_settle = std::min(group.detection.max_settle, detect.scan_interval);
  }
  return {};
}

Result<void> Reader::read_groups(const toml::table& root) {
  return read_named(root.get("groups"), "groups", &Reader::read_group);
}

Result<void> Reader::read_s3(const toml::table& root) {
  const toml::node* node = root.get("s3");
  if (node == nullptr) return {};
  GODWIT_CHECK(read_table(*node, s3_keys(), "s3", config_.s3.emplace()));
  const toml::table& table = *node->as_table();
  const objects::Config& s3 = config_.s3->gateway;
  config_.api.trusted_proxies = s3.trusted_proxies;
  if (!s3.new_buckets_in.empty() || !s3.locations.empty())
    GODWIT_CHECK(read_locations(*table.get("new_buckets_in")));
  GODWIT_CHECK(read_named(table.get(kWebhooks), "s3.webhooks", &Reader::read_webhook));
  GODWIT_CHECK(read_named(table.get(kBuckets), "s3.buckets", &Reader::read_bucket));
  if (s3.buckets.empty() && s3.new_buckets_in.empty()) {
    return error_at(*node, "[s3] has no bucket", "add [s3.buckets.NAME] with group = \"GROUP\"");
  }
  GODWIT_CHECK(read_named(table.get(kAccessKeys), "s3.keys", &Reader::read_access_key));
  if (!s3.keys_in.empty()) GODWIT_CHECK(check_group(s3.keys_in, *table.get("keys_in")));
  if (s3.keys.empty() && config_.node.cluster_secret.empty())
    return error_at(*node, "[s3] has no access key", "add [s3.keys.ID]");
  const std::string& listen = config_.s3->listen;
  if (listen == config_.api.listen && !listen.ends_with(":0")) {
    return error_at(*node, "[s3] and [api] both listen on " + listen, "use different ports");
  }
  return {};
}

Result<void> Reader::read_locations(const toml::node& node) {
  objects::Config& s3 = config_.s3->gateway;
  GODWIT_CHECK(check_group(s3.new_buckets_in, node));
  config_.layout.service = s3.new_buckets_in;
  for (const std::string& name : s3.locations) {
    if (name == s3.region)
      return error_at(node, fmt::format("the location '{}' is also the default region", name),
                      "change 'region' in [s3]");
    const Result<void> is_local = check_group(name, node);
    if (!all_groups_.contains(name)) return is_local;
    if (!is_local) s3.foreign_locations.insert(name);
  }
  for (GroupConfig& group : config_.groups) {
    group.has_buckets = group.name == s3.new_buckets_in;
    const bool is_listed = group.name == s3.new_buckets_in || s3.locations.contains(group.name);
    if (s3.locations.empty() || !is_listed || group.topology == Topology::primary_replica) continue;
    return error_at(node, fmt::format("the group '{}' has no primary", group.name),
                    "with locations, every listed group needs a primary");
  }
  return {};
}

Result<void> Reader::read_webhook(const std::string& name, const toml::node& node) {
  if (!objects::is_webhook_name(name))
    return error_at(node, "the webhook's name is invalid", "use up to 64 letters, digits, - and _");
  objects::Webhook webhook;
  GODWIT_CHECK(read_table(node, webhook_keys(), "s3.webhooks." + name, webhook));
  if (!http::parse_url(webhook.url))
    return error_at(node, fmt::format("[s3.webhooks.{}] has no valid url", name),
                    R"(url = "https://HOST/PATH")");
  if (!http::is_field_value(webhook.token))
    return error_at(node, "the webhook's token must be one line", "remove the other lines");
  config_.s3->gateway.webhooks[name] = std::move(webhook);
  config_.s3->gateway.ca_file = config_.node.ca_file;
  return {};
}

Result<void> Reader::check_group(const std::string& name, const toml::node& node) const {
  std::vector<std::string> groups;
  for (const GroupConfig& group : config_.groups) groups.push_back(group.name);
  if (std::ranges::count(groups, name) > 0) return {};
  if (name.empty()) return error_at(node, "'group' is missing", "group = \"GROUP\"");
  return error_at(node, fmt::format("there is no [groups.{}]", name), suggest(name, groups));
}

Result<void> Reader::read_bucket(const std::string& name, const toml::node& node) {
  objects::Config& s3 = config_.s3->gateway;
  if (const auto valid = objects::check_bucket_name(name); !valid)
    return error_at(node, valid.error());
  if (config_.layout.shards > 1)
    return error_at(node, "a group with shards has no configured buckets", "use new_buckets_in");
  objects::BucketLocation& bucket = s3.buckets[name];
  GODWIT_CHECK(read_table(node, bucket_keys(), "s3.buckets." + name, bucket));
  GODWIT_CHECK(check_group(bucket.group, node));
  // Clients may create a bucket at any prefix of that group, which could overlap this bucket.
  if (bucket.group == s3.new_buckets_in || s3.locations.contains(bucket.group)) {
    return error_at(
        node, fmt::format("the group '{}' is reserved for client-created buckets", bucket.group),
        "use [s3.buckets] or new_buckets_in for one group, not both");
  }
  if (bucket.prefix.empty()) return {};
  if (!bucket.prefix.ends_with('/') || bucket.prefix.starts_with('/')) {
    return error_at(node, "'prefix' must end with '/' and must not start with '/'",
                    "such as photos/");
  }
  if (const auto valid = check_user_key(bucket.prefix); !valid)
    return error_at(node, valid.error());
  return {};
}

Result<void> Reader::read_access_key(const std::string& name, const toml::node& node) {
  objects::Config& s3 = config_.s3->gateway;
  const std::string section = fmt::format("[s3.keys.{}]", name);
  if (name.empty() || name.find_first_of("/, =") != std::string::npos) {
    return error_at(node, section + ": invalid access key id", "use letters, digits and -");
  }
  AccessKeyDraft key{{.id = name}};
  GODWIT_CHECK(read_table(node, access_key_keys(), "s3.keys." + name, key));
  if (key.secret.empty())
    return error_at(node, section + " has no secret", "add secret_key = \"file:PATH\"");
  std::vector<std::string> patterns;
  for (const objects::Right right : objects::kRights) {
    std::vector<std::string>& granted = key.*objects::patterns_of(right);
    granted.insert(granted.end(), key.all.begin(), key.all.end());
    patterns.insert(patterns.end(), granted.begin(), granted.end());
  }
  s3.keys.push_back(key);
  if (patterns.empty())
    return error_at(node, section + " has no permissions", "such as read = [\"BUCKET\"]");
  for (const std::string& pattern : patterns) {
    if (const auto valid = objects::check_pattern(pattern); !valid)
      return error_at(node, valid.error());
  }
  if (!s3.new_buckets_in.empty()) return {};
  const std::vector<std::string> buckets = names_of(s3.buckets);
  for (const std::string& pattern : patterns) {
    if (std::ranges::any_of(buckets, std::bind_front(objects::names_bucket, pattern))) continue;
    return error_at(node, fmt::format("{}: there is no bucket '{}'", section, pattern),
                    suggest(pattern, buckets));
  }
  return {};
}

Result<void> Reader::read_provider(const std::string& issuer, const toml::node& node) {
  if (const auto valid = identity::check_provider_url(issuer); !valid)
    return error_at(node, valid.error().message(), R"(name the issuer: [identity."https://HOST"])");
  identity::Provider provider{.issuer = issuer, .ca_file = config_.node.ca_file};
  GODWIT_CHECK(read_table(node, provider_keys(), "identity." + issuer, provider));
  if (provider.client_id.empty() || provider.grants.empty())
    return error_at(node, "[identity] needs client_id and grants", "add both keys");
  if (config_.node.cluster_secret.empty())
    return error_at(node, "[identity] needs a cluster secret", "set cluster_secret in [node]");
  if (!config_.s3 && !config_.api.has_tokens())
    return error_at(node, "[identity] has no effect on an open API", "set operate_token in [api]");
  if (!provider.client_secret.empty() && !provider.serves_console())
    return error_at(node, "client_secret has no effect without a console role", "remove the key");
  for (const identity::RoleGrant& grant : provider.grants) {
    if (!config_.s3 && grant.role.starts_with(identity::kKeyRole))
      return error_at(node, fmt::format("the role '{}' needs [s3]", grant.role), "add that table");
  }
  config_.providers[issuer] = std::move(provider);
  return {};
}

/// Passes the cluster secret to [s3], and chooses the group for the run-time access keys. With
/// several groups there is no default, because adding a bucket could then lose all keys.
Result<void> place_access_keys(Config& config) {
  if (!config.s3 || config.node.cluster_secret.empty()) return {};
  objects::Config& s3 = config.s3->gateway;
  s3.cluster_secret = config.node.cluster_secret;
  if (!s3.keys_in.empty()) return {};
  const auto has_buckets = [&](const GroupConfig& group) {
    return s3.uses(group.name) && !s3.locations.contains(group.name);
  };
  if (std::ranges::count_if(config.groups, has_buckets) != 1) {
    return fail(Error(Code::invalid_argument, "[s3] has buckets in several groups, but no keys_in")
                    .with_hint("set keys_in to the group that stores the access keys"));
  }
  s3.keys_in = std::ranges::find_if(config.groups, has_buckets)->name;
  return {};
}

/// Returns the node that a flag, the environment or the file chooses, in that order, or "".
std::string chosen_node(World& world, const toml::table& root, const Overrides& overrides) {
  for (const auto& [key, value] : overrides | std::views::reverse) {
    if (key == "node.name") return value;
  }
  const std::string fallback = world.environment(variable_of(kGodwit, "node", "name")).value_or("");
  return world.environment("GODWIT_NODE").value_or(root["node"]["name"].value_or(fallback));
}

/// Returns the config of the first node that is valid on this machine, which usually has only its
/// own certificate. Commands other than `run` then need no --node.
Result<Config> first_valid(const std::vector<std::string>& nodes, Overrides overrides,
                           const std::function<Result<Config>(const Overrides&)>& parse) {
  std::optional<Error> first_error;
  overrides.emplace_back("node.name", "");
  for (const std::string& node : nodes) {
    overrides.back().second = node;
    Result<Config> config = parse(overrides);
    if (config) {
      config->unchosen_nodes = nodes;
      return config;
    }
    if (!first_error) first_error = std::move(config).error().with_context("--node " + node);
  }
  return fail(*std::move(first_error));
}

}  // namespace

Overrides choose_node(const std::string& name) {
  Overrides overrides;
  if (!name.empty()) overrides.emplace_back("node.name", name);
  return overrides;
}

std::string with_node_name(std::string text, const std::string& name) {
  constexpr std::string_view kPlaceholder = "{node}";
  for (std::size_t at = text.find(kPlaceholder); at != std::string::npos;
       at = text.find(kPlaceholder, at + name.size())) {
    text.replace(at, kPlaceholder.size(), name);
  }
  return text;
}

std::string entry_path(const std::string& group, const std::string& store) {
  return fmt::format("groups.{}.targets{}{}", group, store.empty() ? "" : ".", store);
}

std::string generated_token_path(const NodeConfig& node) { return node.data_dir + "/api_token"; }

std::vector<SectionInfo> config_sections() {
  return {info_of("node", node_keys()),
          info_of("nodes.NAME", node_entry_keys()),
          info_of("api", api_keys()),
          info_of("s3", s3_keys()),
          info_of("s3.keys.ID", access_key_keys()),
          info_of("s3.buckets.NAME", bucket_keys()),
          info_of("s3.webhooks.NAME", webhook_keys()),
          info_of("identity.ISSUER", provider_keys()),
          info_of("log", log_keys()),
          info_of("trace", trace_keys()),
          info_of("stores.NAME", store_keys()),
          info_of("groups.NAME", group_keys()),
          info_of("groups.NAME.targets", target_keys())};
}

Result<Config> parse_config(World& world, const std::string& text, const std::string& file,
                            const Overrides& overrides, const std::string& working_directory) {
  Config config;
  config.file = file;
  GODWIT_TRY(toml::table root, parse_toml(text, file));
  Reader reader(world, working_directory, config);
  GODWIT_TRY(const auto nodes, reader.read_nodes(root));
  const std::string own = chosen_node(world, root, overrides);
  if (!nodes.empty() && own.empty()) {
    return first_valid(names_of(nodes), overrides, [&](const Overrides& with_node) {
      return parse_config(world, text, file, with_node, working_directory);
    });
  }
  if (!nodes.empty() && !nodes.contains(own)) {
    return fail(Error(Code::invalid_argument, fmt::format("{}: there is no [nodes.{}]", file, own))
                    .with_hint(suggest(own, names_of(nodes))));
  }
  if (!nodes.empty()) reduce_to_node(root, own, nodes);
  if (!own.empty()) config.node.name = own;
  GODWIT_CHECK(reader.read(root, overrides));
  if (!config.node.data_dir.starts_with('/')) {
    config.node.data_dir = fmt::format("{}/{}", working_directory, config.node.data_dir);
  }
  GODWIT_CHECK(reader.read_groups(root));
  GODWIT_CHECK(reader.read_s3(root));
  GODWIT_CHECK(reader.read_providers(root));
  if (config.s3 && !nodes.empty()) {
    GODWIT_TRY(const http::Url url, http::parse_url(nodes.at(own).url));
    config.s3->node_host = url.endpoint.host;
  }
  GODWIT_CHECK(place_access_keys(config));
  return config;
}

Result<Config> load_config(World& world, const std::string& explicit_path,
                           const std::string& working_directory, const Overrides& overrides) {
  GODWIT_TRY(const ConfigFile file,
             find_config_file(world, kGodwit, explicit_path, working_directory));
  GODWIT_TRY(Config config,
             parse_config(world, file.text, file.path, overrides, working_directory));
  GODWIT_CHECK(check_inline_secret(world.disk(), config));
  return config;
}

std::vector<std::string> ineffective_keys(const Config& config, const GroupConfig& group) {
  if (group.topology == Topology::primary_replica) return {};
  std::vector<std::string> ineffective;
  const std::string path = fmt::format("groups.{}.", group.name);
  for (const char* const key :
       {"on_insufficient_acks", "diverged_writes", "read_preference", "enable_failover",
        "failover_check_timeout", "failover_detection_window", "failover_cooldown", "failback",
        "max_failovers_per_day", "max_failover_lag", "max_staleness", "before_failover_command",
        "after_failover_command", "failover_command_timeout", "failover_write_pause"}) {
    if (config.settings.contains(path + key)) ineffective.emplace_back(key);
  }
  return ineffective;
}

}  // namespace godwit::config
