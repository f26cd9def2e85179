#pragma once

#include <boost/describe/enum.hpp>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "godwit/config.h"
#include "objects/config.h"
#include "patroni/managed_cluster.h"
#include "store/spec.h"
#include "world/world.h"

namespace godwit::config {

/// [node]: settings of this process.
struct NodeConfig {
  std::string name = "godwit";
  std::string region;
  std::string data_dir = "/var/lib/godwit";
  std::string ca_file;
  std::string cluster_secret;                 ///< never printed
  Duration drain = std::chrono::seconds(20);  ///< time for targets to catch up at exit
  std::size_t event_loops = 0;                ///< 0: one per CPU
};

/// [api]: the admin API and the metrics.
struct ApiConfig {
  std::string listen = "127.0.0.1:7070";
  std::string read_token;     ///< never printed
  std::string operate_token;  ///< never printed
  std::string metrics_token;  ///< never printed
  /// The contents of `generated_token_path`, which the daemon fills in. Never printed.
  std::string generated_token;
  Bytes max_body = Bytes{5} << 40;
  std::size_t max_connections = 256;
  Duration request_timeout = std::chrono::seconds(60);
  std::uint32_t rate_limit = 0;  ///< requests per second per caller; 0: unlimited
  std::uint32_t rate_burst = 0;  ///< 0: twice `rate_limit`
  std::string metrics_alias;     ///< name prefix for extra copies of four Prometheus metrics
  std::string certificate_file;
  std::string key_file;

  /// Returns the tokens that grant full access. A configured token replaces the generated one.
  [[nodiscard]] const std::string& full_access_tokens() const {
    return operate_token.empty() ? generated_token : operate_token;
  }
  [[nodiscard]] bool has_tokens() const {
    return !read_token.empty() || !metrics_token.empty() || !full_access_tokens().empty();
  }
};

/// [s3]: the endpoint for S3 clients.
struct S3Config {
  std::string listen = "127.0.0.1:9000";
  std::string certificate_file;
  std::string key_file;
  std::size_t max_connections = 2048;
  Duration upload_expiry = std::chrono::days(7);  ///< 0: incomplete uploads never expire
  objects::Config gateway;
};

enum class LogFormat : std::uint8_t { text, json };
BOOST_DESCRIBE_ENUM(LogFormat, text, json)

/// [log]: logging to standard error.
struct LogConfig {
  LogLevel level = LogLevel::info;
  LogFormat format = LogFormat::text;
  Duration slow = std::chrono::seconds(10);  ///< slower requests log a warning; 0 disables this
  std::string access_file;                   ///< the access log; empty: none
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

/// The parsed godwit.toml, with secrets resolved.
struct Config {
  std::string file;  ///< path of the config file; empty if there is none
  NodeConfig node;
  /// The names in [nodes], if none was chosen. The config is then that of the first valid node.
  std::vector<std::string> unchosen_nodes;
  ApiConfig api;
  std::optional<S3Config> s3;
  LogConfig log;
  std::map<std::string, StoreSpec> stores;
  std::vector<ReplicationConfig> groups;              ///< validated and sorted by name
  std::map<std::string, DetectConfig> detect;         ///< by group
  std::map<std::string, std::string> event_webhooks;  ///< URL by group; never printed
  std::vector<patroni::ClusterConfig> postgres;       ///< validated and sorted by name
  /// Every explicit setting from the file, environment and flags, keyed by "SECTION.KEY". Reloads
  /// compare these maps. Secrets are stored resolved, so that rotation is detected. Never printed.
  std::map<std::string, std::string> settings;
  std::string inline_secret;  ///< the key of a secret that the file itself contains, if any
};

/// Pairs of "SECTION.KEY" and value, for keys in [node], [api] or [log].
using Overrides = std::vector<std::pair<std::string, std::string>>;

/// Returns the override for `--node`, or none if `name` is empty.
[[nodiscard]] Overrides choose_node(const std::string& name);
/// Replaces each "{node}" in `text` with `name`.
[[nodiscard]] std::string with_node_name(std::string text, const std::string& name);

/// Fails with invalid_argument if the API has a non-loopback address but no operate token.
[[nodiscard]] Result<void> check_listen_security(const ApiConfig& api);

/// Returns the file in which a daemon with [s3] keeps the operate token that it generates.
[[nodiscard]] std::string generated_token_path(const NodeConfig& node);

/// Returns the configured keys that have no effect because `group` has no primary.
[[nodiscard]] std::vector<std::string> ineffective_keys(const Config& config,
                                                        const ReplicationConfig& group);

/// Describes a config key for docs/reference/config.md.
struct KeyInfo {
  std::string name;
  std::string values;    ///< "duration", "text", ...
  std::string fallback;  ///< default value, if any
  std::string help;
};
/// The keys of one table of godwit.toml.
struct SectionInfo {
  std::string name;  ///< "stores.NAME"
  std::vector<KeyInfo> keys;
};
/// Returns all tables with their keys, in the order of the reference documentation.
[[nodiscard]] std::vector<SectionInfo> config_sections();
/// Returns the environment variable for a key of [node], [api] or [log]: "GODWIT_API_LISTEN".
[[nodiscard]] std::string variable_of(const std::string& section, const std::string& key);

/// Returns the search path for godwit.toml. "~" is the home and "." the working directory.
[[nodiscard]] const std::vector<std::string>& config_search_path();

/// Loads `explicit_path`, or else $GODWIT_CONFIG, or else the first file of `config_search_path`.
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

/// A listen address, parsed from "ADDRESS:PORT" or "[V6]:PORT".
struct ListenAt {
  std::string address;
  std::uint16_t port = 0;
  [[nodiscard]] bool is_loopback() const;
  [[nodiscard]] std::string to_string() const;
};
/// Returns where to listen in order to be reached at `host`: all addresses, unless it is loopback.
[[nodiscard]] ListenAt listen_for(const std::string& host, std::uint16_t port);
[[nodiscard]] Result<ListenAt> parse_listen(const std::string& text);

}  // namespace godwit::config
