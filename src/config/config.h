#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "config/common/load.h"
#include "identity/provider.h"
#include "node/config/group_config.h"
#include "objects/protocol/config.h"
#include "store/spec.h"
#include "world/world.h"

namespace godwit::config {

/// [node]: settings of this process.
struct NodeConfig {
  std::string name = "godwit";
  std::string region;
  std::string data_dir = "/var/lib/godwit";
  std::string ca_file;
  std::string cluster_secret;                         ///< never printed
  Duration drain_timeout = std::chrono::seconds(20);  ///< time for targets to catch up at exit
  std::string audit_size = "256MiB";                  ///< see `parse_bytes`
};

/// [trace]: the log of slow requests, and the export of spans.
struct TraceConfig {
  Duration slow_request = std::chrono::seconds(1);
  std::string otlp_endpoint;        ///< empty: no spans are exported
  std::string otlp_headers;         ///< "NAME=VALUE,..."; never printed
  std::size_t sample_one_in = 100;  ///< of the requests without a `traceparent`; 0: none

  /// Parses `otlp_headers`. Errors: invalid_argument, without any of the values.
  [[nodiscard]] Result<std::map<std::string, std::string>> headers() const;
};

/// [s3]: the endpoint for S3 clients.
struct S3Config {
  std::string listen = "127.0.0.1:9000";
  std::string node_host;  ///< the host of this node's URL in [nodes]; empty without [nodes]
  std::string certificate_file;
  std::string key_file;
  std::size_t max_connections = 2048;
  Duration upload_expiry = std::chrono::days(7);  ///< 0: incomplete uploads never expire
  objects::Config gateway;
};

/// How a group detects external changes to the stores that accept writes.
struct DetectConfig {
  bool webhook = false;
  bool scan = false;
  bool inotify = false;
  std::string primary;                      ///< the configured primary; empty if there is none
  Duration scan_interval{};                 ///< 0: the default interval
  Duration settle{};                        ///< how long a file must be unchanged before import
  std::string hook_secret;                  ///< never printed
  std::map<std::string, StoreSpec> places;  ///< this node's stores, by their name in the group

  [[nodiscard]] bool any() const { return webhook || scan || inotify; }
};

/// How the groups are spread over event loops and nodes (decisions 69 and 80). All groups have the
/// same number of shards, and the shards with the same index have the same owner.
struct Layout {
  std::uint32_t shards = 1;
  std::set<std::string> shared_stores;       ///< those that any node of their region can serve
  std::string region;                        ///< set if this node's stores are among those
  std::map<std::string, std::string> nodes;  ///< the URLs in [nodes]
  std::map<std::string, std::string> sharing_nodes;  ///< the region of each node of a shared store
  std::string service;  ///< the group that gives its name to the owners' keys in etcd
  // A group's own config lacks these two settings if all its stores are in this region.
  NodeLink link;
  EtcdConfig etcd;

  /// Returns true if each group is whole, and each store has one node.
  [[nodiscard]] bool is_plain() const { return shards == 1 && shared_stores.empty(); }
};

/// The parsed godwit.toml, with secrets resolved.
struct Config : CommonConfig {
  NodeConfig node;
  TraceConfig trace;
  /// The names in [nodes], if none was chosen. The config is then that of the first valid node.
  std::vector<std::string> unchosen_nodes;
  Layout layout;
  std::optional<S3Config> s3;
  identity::Providers providers;
  std::map<std::string, StoreSpec> stores;      ///< without the stores of other nodes
  std::map<std::string, std::string> regions;   ///< by store
  std::map<std::string, std::string> catalogs;  ///< the `catalog` setting of each of `stores`
  std::vector<GroupConfig> groups;              ///< validated and sorted by name
  std::map<std::string, DetectConfig> detect;   ///< by group
  std::map<std::string, objects::Webhook> event_webhooks;  ///< by group
};

/// Returns the override for `--node`, or none if `name` is empty.
[[nodiscard]] Overrides choose_node(const std::string& name);
/// Replaces each "{node}" in `text` with `name`.
[[nodiscard]] std::string with_node_name(std::string text, const std::string& name);

/// Returns the path of a store's target keys in `Config::settings`. The configured primary has such
/// a path too, so a store's keys stay the same when its entry moves between `primary` and
/// `targets`.
[[nodiscard]] std::string entry_path(const std::string& group, const std::string& store);

/// Returns the file in which a daemon with [s3] keeps the operate token that it generates.
[[nodiscard]] std::string generated_token_path(const NodeConfig& node);

/// Returns the configured keys that have no effect because `group` has no primary.
[[nodiscard]] std::vector<std::string> ineffective_keys(const Config& config,
                                                        const GroupConfig& group);

/// Returns all tables with their keys, in the order of the reference documentation.
[[nodiscard]] std::vector<SectionInfo> config_sections();

/// Loads `explicit_path`, or else $GODWIT_CONFIG, or else the first file of `search_path`.
/// `overrides` take precedence over the file, and the file over the environment.
/// Errors: invalid_argument with file, line and key, and a suggestion for an unknown key; also if
/// other users can read a secret in the file, or control the godwit.toml of the working directory.
[[nodiscard]] Result<Config> load_config(World& world, const std::string& explicit_path,
                                         const std::string& working_directory,
                                         const Overrides& overrides = {});

/// Like `load_config`, but parses `text`. Relative store paths and `data_dir` are resolved against
/// `working_directory`.
[[nodiscard]] Result<Config> parse_config(World& world, const std::string& text,
                                          const std::string& file, const Overrides& overrides = {},
                                          const std::string& working_directory = "/");

/// Creates the group `backups` from environment variables, for running without a config file. See
/// `group_variables`. Does nothing if `config` has groups, or if neither PRIMARY_BUCKET nor
/// SECONDARY_BUCKET is set. Errors: invalid_argument naming the variable.
[[nodiscard]] Result<void> add_group_of_environment(World& world, Config& config);

/// Describes the variables that `add_group_of_environment` reads.
[[nodiscard]] const std::vector<KeyInfo>& group_variables();

}  // namespace godwit::config
