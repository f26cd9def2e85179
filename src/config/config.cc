#include "config/config.h"

#include <toml++/toml.h>
#include <algorithm>
#include <array>
#include <boost/asio/ip/address.hpp>
#include <charconv>

#include "base/suggest.h"
#include "config/keys.h"
#include "http/transport.h"
#include "store/coding/coding_spec.h"
#include "store/objects.h"
#include "world/disk.h"

namespace godwit::config {
namespace {

constexpr Bytes kLargestFile = kMiB;
const std::vector<std::string> kSections = {"node",   "api",    "s3",      "log",
                                            "stores", "groups", "postgres"};

template <class T>
std::vector<std::string> names_of(const Keys<T>& keys) {
  std::vector<std::string> names;
  for (const Key<T>& key : keys) names.push_back(key.info.name);
  return names;
}

/// Converts a TOML scalar or string array. Returns nullopt for other node types.
std::optional<Value> value_of(World& world, const toml::node& node) {
  if (const auto* text = node.as_string()) return Value{world, text->get()};
  if (const auto* number = node.as_integer()) return Value{world, number->get()};
  if (const auto* fraction = node.as_floating_point()) return Value{world, fraction->get()};
  if (const auto* boolean = node.as_boolean()) return Value{world, boolean->get()};
  const toml::array* array = node.as_array();
  if (array == nullptr) return std::nullopt;
  if (!array->empty() && !array->is_homogeneous<std::string>()) return std::nullopt;
  std::vector<std::string> texts;
  for (const auto& text : *array) texts.push_back(text.value_or(std::string()));
  return Value{world, std::move(texts)};
}

/// Formats a value for comparison in `Config::settings`.
std::string text_of(const Value& value) {
  if (const auto* text = std::get_if<std::string>(&value.any)) return *text;
  if (const auto* number = std::get_if<std::int64_t>(&value.any)) return std::to_string(*number);
  if (const auto* number = std::get_if<double>(&value.any)) return std::to_string(*number);
  if (const auto* texts = std::get_if<std::vector<std::string>>(&value.any)) {
    return show_value(*texts);
  }
  return std::get<bool>(value.any) ? "true" : "false";
}

/// Applies a value and records it in `config.settings`.
template <class T>
Result<void> take(const Key<T>& key, const std::string& table, const Value& given, T& into,
                  Config& config) {
  GODWIT_CHECK(key.take(into, given));
  config.settings[table + "." + key.info.name] = key.secret ? key.secret(into) : text_of(given);
  return {};
}

/// Reads one file. Every error names the file, the line and the key.
class Reader {
 public:
  Reader(World& world, const std::string& file, const std::string& working_directory,
         Config& config)
      : world_(world), file_(file), working_directory_(working_directory), config_(config) {}

  [[nodiscard]] Result<void> read(const toml::table& root);
  /// Call after `read` and after applying the overrides.
  [[nodiscard]] Result<void> read_groups(const toml::table& root);
  /// Call after `read_groups`: clusters and groups share a namespace in events and metrics.
  [[nodiscard]] Result<void> read_clusters(const toml::table& root);
  /// Call after `read_groups`.
  [[nodiscard]] Result<void> read_s3(const toml::table& root);

 private:
  [[nodiscard]] std::unexpected<Error> at(const toml::node& node, const Error& error) const {
    const auto line = node.source().begin.line;
    Error placed(Code::invalid_argument,
                 file_ + ":" + std::to_string(line) + ": " + error.message());
    return fail(std::move(placed).with_hint(error.hint()));
  }
  [[nodiscard]] std::unexpected<Error> at(const toml::node& node, const std::string& why,
                                          const std::string& hint) const {
    return at(node, Error(Code::invalid_argument, why).with_hint(hint));
  }

  template <class T>
  Result<void> read_table(const toml::node& node, const Keys<T>& keys, const std::string& what,
                          T& into);
  template <class T>
  Result<void> read_section(const toml::table& root, const char* name, const Keys<T>& keys,
                            T& into);
  Result<void> read_store(const std::string& name, const toml::node& node);
  Result<void> read_group(const std::string& name, const toml::node& node);
  Result<void> read_cluster(const std::string& name, const toml::node& node);
  Result<void> read_bucket(const std::string& name, const toml::node& node);
  Result<void> read_access_key(const std::string& name, const toml::node& node);
  [[nodiscard]] Result<void> check_group(const std::string& name, const toml::node& node) const;
  /// `read_named` calls `take_one` for each table [`path`.NAME]. `tables` may be null.
  using TakeNamed = Result<void> (Reader::*)(const std::string& name, const toml::node& node);
  Result<void> read_named(const toml::node* tables, const std::string& path, TakeNamed take_one);
  Result<void> read_target(const toml::node& node, const std::string& group,
                           ReplicationConfig& into);
  Result<void> read_replica(const toml::node& node, const std::string& group,
                            ReplicationConfig& into);
  Result<void> read_primary(const toml::table& table, GroupDraft& draft);
  /// Calls `read` for each table in the array `key`, if present.
  Result<void> read_stores(const toml::table& table, const char* key,
                           const std::function<Result<void>(const toml::node&)>& read) const;
  Result<void> read_detection(const toml::table& table, GroupDraft& draft) const;
  Result<StoreSpec*> find_store(const std::string& name, const toml::node& node,
                                const std::string& key);
  Result<void> compress(StoreSpec& store, const TargetDraft& draft, const toml::node& node) const;
  [[nodiscard]] std::unexpected<Error> blame(const toml::table& table, const Error& error) const;

  World& world_;
  const std::string& file_;
  const std::string& working_directory_;
  Config& config_;
};

template <class T>
Result<void> Reader::read_table(const toml::node& node, const Keys<T>& keys,
                                const std::string& what, T& into) {
  const toml::table* table = node.as_table();
  if (table == nullptr) return at(node, what + " must be a table", "[" + what + "]");
  for (const auto& [key, value] : *table) {
    const std::string name(key.str());
    const auto known = std::ranges::find(keys, name, [](const Key<T>& k) { return k.info.name; });
    if (known == keys.end()) {
      if (const auto hint = removed_key_hint(name)) {
        return at(value, "'" + name + "' is no longer a key of " + what, *hint);
      }
      return at(value, "'" + name + "' is not a key of " + what, suggest(name, names_of(keys)));
    }
    if (!known->take) continue;
    const auto given = value_of(world_, value);
    if (!given) return at(value, "'" + name + "' cannot be a table, a list or a date", "");
    auto taken = take(*known, what, *given, into, config_);
    if (!taken) return at(value, std::move(taken).error().with_context("'" + name + "'"));
  }
  return {};
}

template <class T>
Result<void> Reader::read_section(const toml::table& root, const char* name, const Keys<T>& keys,
                                  T& into) {
  const toml::node* node = root.get(name);
  if (node == nullptr) return {};
  return read_table(*node, keys, name, into);
}

Result<void> Reader::read(const toml::table& root) {
  for (const auto& [key, node] : root) {
    const std::string section(key.str());
    if (std::ranges::find(kSections, section) == kSections.end()) {
      return at(node, "'" + section + "' is not a known section", suggest(section, kSections));
    }
  }
  GODWIT_CHECK(read_section(root, "node", node_keys(), config_.node));
  GODWIT_CHECK(read_section(root, "api", api_keys(), config_.api));
  GODWIT_CHECK(read_section(root, "log", log_keys(), config_.log));
  return read_named(root.get("stores"), "stores", &Reader::read_store);
}

Result<void> Reader::read_named(const toml::node* tables, const std::string& path,
                                TakeNamed take_one) {
  if (tables == nullptr) return {};
  if (!tables->is_table())
    return at(*tables, "'" + path + "' must be a table", "[" + path + ".NAME]");
  for (const auto& [name, table] : *tables->as_table()) {
    GODWIT_CHECK((this->*take_one)(std::string(name.str()), table));
  }
  return {};
}

Result<void> Reader::read_store(const std::string& name, const toml::node& node) {
  StoreDraft draft;
  GODWIT_CHECK(read_table(node, store_keys(), "stores." + name, draft));
  if (draft.url.empty()) {
    return at(node, "[stores." + name + "] has no url", "add url = \"s3://BUCKET\"");
  }
  auto spec = parse_store_url(draft.url, working_directory_);
  if (!spec) return at(node, spec.error());
  for (const char* option : {"client_cert", "client_key"}) {
    const auto file = spec->options.find(option);
    if (file == spec->options.end() || !file->second.starts_with('/')) continue;
    std::string path;
    auto read = read_path({world_, file->second}, path);
    if (!read) return at(node, std::move(read).error().with_context(option));
  }
  spec->secrets = std::move(draft.secrets);
  for (const auto& [option, value] : draft.coding) spec->options[option] = value;
  StoreSpec tried = *spec;
  const auto coding = coding::take_coding(tried);
  if (!coding) return blame(*node.as_table(), coding.error());
  config_.stores[name] = *std::move(spec);
  return {};
}

Result<StoreSpec*> Reader::find_store(const std::string& name, const toml::node& node,
                                      const std::string& key) {
  const auto found = config_.stores.find(name);
  if (found != config_.stores.end()) return &found->second;
  std::vector<std::string> known;
  for (const auto& [store, spec] : config_.stores) known.push_back(store);
  if (name.empty()) return at(node, "'" + key + "' is missing", key + " = \"STORE\"");
  return at(node, "'" + key + "': there is no [stores." + name + "]", suggest(name, known));
}

/// Returns the name used in errors and reloads, such as "groups.G.targets.NAME".
std::string path_of_store(const toml::node& node, const std::string& group,
                          const std::string& list) {
  const toml::table* table = node.as_table();
  std::string name;
  if (table != nullptr) name = (*table)["name"].value_or((*table)["store"].value_or(std::string()));
  return "groups." + group + "." + list + (name.empty() ? "" : "." + name);
}

/// Applies a target's `compression` to its store, so that all users of the store can decode it.
Result<void> Reader::compress(StoreSpec& store, const TargetDraft& draft,
                              const toml::node& node) const {
  if (draft.compression.empty()) return {};
  std::string& option = store.options["compression"];
  if (!option.empty() && option != draft.compression) {
    return at(node, "'compression': [stores." + draft.store + "] already sets '" + option + "'",
              "set compression in one place only");
  }
  option = draft.compression;
  StoreSpec tried = store;
  const auto coding = coding::take_coding(tried);
  if (!coding) return blame(*node.as_table(), coding.error());
  return {};
}

Result<void> Reader::read_target(const toml::node& node, const std::string& group,
                                 ReplicationConfig& into) {
  TargetDraft draft;
  GODWIT_CHECK(read_table(node, target_keys(), path_of_store(node, group, kTargets), draft));
  if (!draft.target.node.empty() && draft.store.empty()) {
    if (draft.target.name.empty())
      return at(node, "a target with a 'node' needs a 'name'",
                "use the name of the store on that node");
    if (draft.target.region.empty()) draft.target.region = draft.target.name;
    into.targets.push_back(std::move(draft.target));
    return {};
  }
  const toml::node* named = node.as_table()->get("store");
  GODWIT_TRY(StoreSpec * spec, find_store(draft.store, named == nullptr ? node : *named, "store"));
  GODWIT_CHECK(compress(*spec, draft, node));
  ReplicaTarget& target = draft.target;
  if (target.name.empty()) target.name = draft.store;
  if (target.region.empty()) target.region = draft.store;
  target.url = spec->to_url();
  target.secrets = spec->secrets;
  into.targets.push_back(std::move(target));
  return {};
}

Result<void> Reader::read_replica(const toml::node& node, const std::string& group,
                                  ReplicationConfig& into) {
  ReplicaDraft draft;
  GODWIT_CHECK(read_table(node, replica_keys(), path_of_store(node, group, kReplicas), draft));
  StoreConfig replica{.name = draft.name.empty() ? draft.store : draft.name,
                      .region = draft.region,
                      .node = draft.node};
  if (draft.node.empty() || !draft.store.empty()) {
    const toml::node* named = node.as_table()->get("store");
    GODWIT_TRY(const StoreSpec* spec,
               find_store(draft.store, named == nullptr ? node : *named, "store"));
    replica.url = spec->to_url();
    replica.secrets = spec->secrets;
  }
  if (replica.region.empty()) replica.region = replica.name;
  into.replicas.push_back(std::move(replica));
  return {};
}

Result<void> Reader::read_stores(const toml::table& table, const char* key,
                                 const std::function<Result<void>(const toml::node&)>& read) const {
  const toml::node* stores = table.get(key);
  if (stores == nullptr) return {};
  const toml::array* array = stores->as_array();
  const auto is_table = [](const toml::node& store) { return store.is_table(); };
  if (array == nullptr || !std::ranges::all_of(*array, is_table)) {
    return at(*stores, "'" + std::string(key) + "' must be an array of tables",
              "[{ store = \"NAME\" }]");
  }
  for (const toml::node& store : *array) GODWIT_CHECK(read(store));
  return {};
}

/// Attributes a validation error to the line of the key that its message starts with, if present.
std::unexpected<Error> Reader::blame(const toml::table& table, const Error& error) const {
  std::string field = error.message().substr(0, error.message().find_first_of(" :."));
  std::erase(field, '\'');
  for (const auto& [key, node] : table) {
    if (!field.empty() && key.str().starts_with(field)) return at(node, error);
  }
  return at(table, error);
}

Result<void> Reader::read_group(const std::string& name, const toml::node& node) {
  GroupDraft draft;
  GODWIT_CHECK(read_table(node, group_keys(), "groups." + name, draft));
  const toml::table& table = *node.as_table();
  ReplicationConfig& group = draft.config;
  group.name = name;
  group.region = config_.node.region;
  group.data_dir = config_.node.data_dir + "/" + name;
  group.ca_file = config_.node.ca_file;
  group.slow_call = config_.log.slow;
  GODWIT_CHECK(read_stores(
      table, kTargets, [&](const toml::node& target) { return read_target(target, name, group); }));
  GODWIT_CHECK(read_stores(table, kReplicas, [&](const toml::node& replica) {
    return read_replica(replica, name, group);
  }));
  // If another topology names a primary, read it anyway so that `validate` can reject it.
  const bool has_primary = group.topology == Topology::primary_replica || !draft.primary.empty() ||
                           !draft.primary_node.empty();
  if (has_primary) GODWIT_CHECK(read_primary(table, draft));
  GODWIT_CHECK(read_detection(table, draft));
  auto valid = group.validate();
  if (!valid) return blame(table, valid.error());
  if (!draft.event_webhook.empty()) {
    const auto url = http::parse_url(draft.event_webhook);
    if (!url) return blame(table, Error(url.error()).with_context("event_webhook"));
    config_.event_webhooks[name] = std::move(draft.event_webhook);
  }
  config_.detect[name] = std::move(draft.detect);
  config_.groups.push_back(std::move(group));
  return {};
}

Result<void> Reader::read_primary(const toml::table& table, GroupDraft& draft) {
  const toml::node* primary = table.get("primary");
  const toml::node& node = primary == nullptr ? table : *primary;
  ReplicationConfig& group = draft.config;
  group.primary = {.name = draft.primary,
                   .region = draft.primary_region.empty() ? draft.primary : draft.primary_region,
                   .node = draft.primary_node};
  const bool has_nodes = !group.remote_stores().empty();
  if (!draft.primary_node.empty() && !draft.primary.empty()) return {};
  if (has_nodes && !draft.primary.empty() && !config_.stores.contains(draft.primary)) {
    return at(node, "'primary': there is no [stores." + draft.primary + "]",
              "if another node serves it, add primary_node = \"URL\"");
  }
  GODWIT_TRY(const StoreSpec* spec, find_store(draft.primary, node, "primary"));
  group.primary.url = spec->to_url();
  group.primary.secrets = spec->secrets;
  return {};
}

/// Derives the change detection settings from the group's store types.
Result<void> Reader::read_detection(const toml::table& table, GroupDraft& draft) const {
  DetectConfig& detect = draft.detect;
  ReplicationConfig& group = draft.config;
  group.detection.others_write = detect.any();
  detect.has_primary = group.topology == Topology::primary_replica;
  const auto add_store = [&detect](const auto& store) -> Result<void> {
    if (store.url.empty()) return {};
    GODWIT_TRY(detect.places[store.name], parse_store_url(store.url, "/"));
    return {};
  };
  GODWIT_CHECK(add_store(group.primary));
  for (const ReplicaTarget& target : group.targets) GODWIT_CHECK(add_store(target));
  for (const StoreConfig& replica : group.replicas) GODWIT_CHECK(add_store(replica));
  // If the primary is on another node, any local store may become primary.
  const bool writes_to_directory = std::ranges::any_of(detect.places, [&group](const auto& each) {
    const bool takes_writes = group.primary.url.empty() || each.first == group.primary.name;
    return takes_writes && each.second.scheme == "file";
  });
  if (detect.inotify && !writes_to_directory) {
    return at(*table.get("detect_changes"),
              "'detect_changes': inotify works only for directory stores", "webhook, scan");
  }
  if (writes_to_directory) detect.settle = std::chrono::seconds(1);
  group.detection.settle = detect.settle;
  if (detect.scan_interval > Duration::zero()) {
    group.detection.longest_settle = std::min(group.detection.longest_settle, detect.scan_interval);
  }
  return {};
}

Result<void> Reader::read_groups(const toml::table& root) {
  return read_named(root.get("groups"), "groups", &Reader::read_group);
}

Result<void> Reader::read_clusters(const toml::table& root) {
  return read_named(root.get("postgres"), "postgres", &Reader::read_cluster);
}

Result<void> Reader::read_cluster(const std::string& name, const toml::node& node) {
  patroni::ClusterConfig cluster{.name = name, .scope = name};
  cluster.etcd.tls.ca_file = config_.node.ca_file;
  cluster.login.tls.ca_file = config_.node.ca_file;
  GODWIT_CHECK(read_table(node, cluster_keys(), "postgres." + name, cluster));
  if (std::ranges::find(config_.groups, name, &ReplicationConfig::name) != config_.groups.end()) {
    return at(node, "a group is also named '" + name + "'", "give one of them another name");
  }
  const toml::table& table = *node.as_table();
  const std::string section = "[postgres." + name + "]";
  if (cluster.servers.empty()) {
    return at(node, section + " has no servers", "servers = [\"host=a\", \"host=b\"]");
  }
  if (!table.contains("etcd")) {
    return at(node, section + " has no 'etcd' key",
              "etcd = [\"http://a:2379\"], or [] where Patroni uses another store");
  }
  const auto valid = patroni::check(cluster);
  if (!valid) return blame(table, valid.error());
  config_.postgres.push_back(std::move(cluster));
  return {};
}

Result<void> Reader::read_s3(const toml::table& root) {
  const toml::node* node = root.get("s3");
  if (node == nullptr) return {};
  GODWIT_CHECK(read_table(*node, s3_keys(), "s3", config_.s3.emplace()));
  const toml::table& table = *node->as_table();
  const gateway::Config& s3 = config_.s3->gateway;
  if (!s3.new_buckets_in.empty())
    GODWIT_CHECK(check_group(s3.new_buckets_in, *table.get("new_buckets_in")));
  GODWIT_CHECK(read_named(table.get(kBuckets), "s3.buckets", &Reader::read_bucket));
  if (s3.buckets.empty() && s3.new_buckets_in.empty()) {
    return at(*node, "[s3] has no bucket", "add [s3.buckets.NAME] with group = \"GROUP\"");
  }
  GODWIT_CHECK(read_named(table.get(kAccessKeys), "s3.keys", &Reader::read_access_key));
  if (s3.keys.empty()) return at(*node, "[s3] has no access key", "add [s3.keys.ID]");
  const std::string& listen = config_.s3->listen;
  if (listen == config_.api.listen && !listen.ends_with(":0")) {
    return at(*node, "[s3] and [api] both listen on " + listen, "use different ports");
  }
  return {};
}

Result<void> Reader::check_group(const std::string& name, const toml::node& node) const {
  std::vector<std::string> known;
  for (const ReplicationConfig& group : config_.groups) known.push_back(group.name);
  if (std::ranges::count(known, name) > 0) return {};
  if (name.empty()) return at(node, "'group' is missing", "group = \"GROUP\"");
  return at(node, "there is no [groups." + name + "]", suggest(name, known));
}

Result<void> Reader::read_bucket(const std::string& name, const toml::node& node) {
  gateway::Config& s3 = config_.s3->gateway;
  if (const auto legal = gateway::check_bucket_name(name); !legal) return at(node, legal.error());
  gateway::BucketPlace& place = s3.buckets[name];
  GODWIT_CHECK(read_table(node, bucket_keys(), "s3.buckets." + name, place));
  GODWIT_CHECK(check_group(place.group, node));
  // A client could otherwise create a bucket that overlaps this bucket's keys.
  if (place.group == s3.new_buckets_in) {
    return at(node, "the group '" + place.group + "' is reserved for client-created buckets",
              "use [s3.buckets] or new_buckets_in for one group, not both");
  }
  if (place.prefix.empty()) return {};
  if (!place.prefix.ends_with('/') || place.prefix.starts_with('/')) {
    return at(node, "'prefix' must end with '/' and must not start with '/'", "such as photos/");
  }
  if (const auto legal = check_user_key(place.prefix); !legal) return at(node, legal.error());
  return {};
}

Result<void> Reader::read_access_key(const std::string& name, const toml::node& node) {
  gateway::Config& s3 = config_.s3->gateway;
  const std::string section = "[s3.keys." + name + "]";
  if (name.empty() || name.find_first_of("/, =") != std::string::npos) {
    return at(node, section + ": invalid access key id", "use letters, digits and -");
  }
  gateway::AccessKey& key = s3.keys.emplace_back(name);
  GODWIT_CHECK(read_table(node, access_key_keys(), "s3.keys." + name, key));
  if (key.secret.empty()) return at(node, section + " has no secret", "add secret_key_file");
  std::vector<std::string> named;
  for (const auto* const right : {&key.read, &key.write, &key.remove, &key.list}) {
    named.insert(named.end(), right->begin(), right->end());
  }
  if (named.empty())
    return at(node, section + " has no permissions", "such as read = [\"BUCKET\"]");
  const auto has_path = [](const std::string& pattern) { return pattern.contains('/'); };
  if (std::ranges::any_of(named, has_path)) {
    return at(node, section + ": permissions apply to whole buckets, not to keys",
              "remove the '/' and the text after it");
  }
  if (!s3.new_buckets_in.empty()) return {};
  std::vector<std::string> known;
  for (const auto& [bucket, place] : s3.buckets) known.push_back(bucket);
  for (const std::string& pattern : named) {
    const auto is_named = [&](const auto& bucket) {
      return gateway::names_bucket(pattern, bucket);
    };
    if (std::ranges::any_of(known, is_named)) continue;
    return at(node, section + ": there is no bucket '" + pattern + "'", suggest(pattern, known));
  }
  return {};
}

/// Visits the sections that the environment and flags can also set.
template <class F>
Result<void> for_each_section(Config& config, F visit) {
  GODWIT_CHECK(visit("node", node_keys(), config.node));
  GODWIT_CHECK(visit("api", api_keys(), config.api));
  return visit("log", log_keys(), config.log);
}

Result<void> take_environment(World& world, Config& config) {
  const auto take_section = [&](const std::string& section, const auto& keys,
                                auto& into) -> Result<void> {
    for (const auto& key : keys) {
      const std::string variable = variable_of(section, key.info.name);
      auto found = world.environment(variable);
      if (!found) continue;
      auto taken = take(key, section, Value{world, *std::move(found), true}, into, config);
      if (!taken) return fail(std::move(taken).error().with_context("$" + variable));
    }
    return {};
  };
  return for_each_section(config, take_section);
}

Result<void> take_override(World& world, const Overrides::value_type& given, Config& config) {
  std::vector<std::string> names;
  bool known = false;
  const auto take_one = [&](const std::string& section, const auto& keys,
                            auto& into) -> Result<void> {
    for (const auto& key : keys) {
      names.push_back(section + "." + key.info.name);
      if (names.back() != given.first) continue;
      known = true;
      auto taken = take(key, section, Value{world, given.second, true}, into, config);
      if (!taken) return fail(std::move(taken).error().with_context("'" + given.first + "'"));
    }
    return {};
  };
  GODWIT_CHECK(for_each_section(config, take_one));
  if (known) return {};
  return fail(Error(Code::invalid_argument, "'" + given.first + "' cannot be set")
                  .with_hint(suggest(given.first, names)));
}

std::string expand(const std::string& place, const std::string& home,
                   const std::string& working_directory) {
  if (place.starts_with("~/")) return home + place.substr(1);
  if (place.starts_with("./")) return working_directory + place.substr(1);
  return place;
}

template <class T>
SectionInfo info_of(std::string name, const Keys<T>& keys) {
  SectionInfo section{.name = std::move(name)};
  for (const Key<T>& key : keys) section.keys.push_back(key.info);
  return section;
}

}  // namespace

Result<void> check_listen_security(const ApiConfig& api) {
  GODWIT_TRY(const ListenAt at, parse_listen(api.listen));
  if (at.is_loopback() || !api.operate_token.empty()) return {};
  return fail(
      Error(Code::invalid_argument,
            "api.listen: " + api.listen + " is reachable from other hosts, but no token is set")
          .with_hint("set api.operate_token_file, or listen on 127.0.0.1"));
}

std::vector<SectionInfo> config_sections() {
  return {info_of("node", node_keys()),
          info_of("api", api_keys()),
          info_of("s3", s3_keys()),
          info_of("s3.keys.ID", access_key_keys()),
          info_of("s3.buckets.NAME", bucket_keys()),
          info_of("log", log_keys()),
          info_of("stores.NAME", store_keys()),
          info_of("groups.NAME", group_keys()),
          info_of("groups.NAME.targets", target_keys()),
          info_of("groups.NAME.replicas", replica_keys()),
          info_of("postgres.NAME", cluster_keys())};
}

std::string variable_of(const std::string& section, const std::string& key) {
  std::string name = "GODWIT_" + section + "_" + key;
  std::ranges::transform(name, name.begin(),
                         [](unsigned char c) { return static_cast<char>(std::toupper(c)); });
  return name;
}

const std::vector<std::string>& config_places() {
  static const std::vector<std::string> places = {"./godwit.toml", "~/.config/godwit/godwit.toml",
                                                  "/etc/godwit/godwit.toml"};
  return places;
}

Result<Config> parse_config(World& world, const std::string& text, const std::string& file,
                            const Overrides& overrides, const std::string& working_directory) {
  Config config;
  config.file = file;
  toml::table root;
  try {
    root = toml::parse(text, file);
  } catch (const toml::parse_error& error) {
    return fail(Code::invalid_argument, file + ":" + std::to_string(error.source().begin.line) +
                                            ": " + std::string(error.description()));
  }
  Reader reader(world, file, working_directory, config);
  GODWIT_CHECK(take_environment(world, config));
  GODWIT_CHECK(reader.read(root));
  for (const auto& given : overrides) GODWIT_CHECK(take_override(world, given, config));
  if (!config.node.data_dir.starts_with('/')) {
    config.node.data_dir = working_directory + "/" + config.node.data_dir;
  }
  GODWIT_CHECK(reader.read_groups(root));
  GODWIT_CHECK(reader.read_clusters(root));
  GODWIT_CHECK(reader.read_s3(root));
  return config;
}

Result<Config> load_config(World& world, const std::string& named,
                           const std::string& working_directory, const Overrides& overrides) {
  const std::string home = world.environment("HOME").value_or("");
  std::vector<std::string> places;
  for (const std::string& place : config_places()) {
    places.push_back(expand(place, home, working_directory));
  }
  const std::string wanted =
      named.empty() ? world.environment("GODWIT_CONFIG").value_or("") : named;
  if (!wanted.empty()) places = {wanted};
  for (const std::string& place : places) {
    GODWIT_TRY(const auto text, read_file_if_there(world.disk(), place, kLargestFile));
    if (text) return parse_config(world, *text, place, overrides, working_directory);
  }
  if (!wanted.empty()) return fail(Code::invalid_argument, "config " + wanted + " does not exist");
  return parse_config(world, "", "", overrides, working_directory);
}

std::vector<std::string> ineffective_keys(const Config& config, const ReplicationConfig& group) {
  if (group.topology == Topology::primary_replica) return {};
  std::vector<std::string> idle;
  const std::string path = "groups." + group.name + ".";
  for (const char* const key :
       {"on_insufficient_acks", "read_preference", "enable_failover", "failover_check_interval",
        "failover_check_timeout", "failover_detection_window", "failover_cooldown",
        "failover_most_per_day"}) {
    if (config.settings.contains(path + key)) idle.emplace_back(key);
  }
  return idle;
}

bool ListenAt::is_loopback() const {
  return address.starts_with("127.") || address == "::1" || address == "0:0:0:0:0:0:0:1";
}

Result<ListenAt> parse_listen(const std::string& text) {
  const std::size_t colon = text.rfind(':');
  const auto wrong = [](const std::string& what) {
    return fail(
        Error(Code::invalid_argument, what).with_hint("such as 127.0.0.1:7070 or [::1]:7070"));
  };
  if (colon == std::string::npos) return wrong("'" + text + "' has no port");
  ListenAt at{.address = text.substr(0, colon)};
  if (at.address.starts_with('[') && at.address.ends_with(']')) {
    at.address = at.address.substr(1, at.address.size() - 2);
  }
  if (at.address == "localhost") at.address = "127.0.0.1";
  boost::system::error_code no_address;
  (void)asio::ip::make_address(at.address, no_address);
  if (no_address) return wrong("'" + at.address + "' is not an IP address");
  const std::string port = text.substr(colon + 1);
  const auto read = std::from_chars(port.data(), port.data() + port.size(), at.port);
  if (read.ec != std::errc() || read.ptr != port.data() + port.size()) {
    return wrong("'" + port + "' is not a valid port");
  }
  return at;
}

}  // namespace godwit::config
