#pragma once

#include <boost/describe/enum.hpp>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gateway/config.h"
#include "godwit/config.h"
#include "patroni/managed_cluster.h"
#include "store/spec.h"
#include "world/world.h"

namespace godwit::service {

/// [node]: this process.
struct NodeConfig {
  std::string name = "godwit";
  std::string region;
  std::string data_dir = "/var/lib/godwit";
  std::string ca_file;
  Duration drain = std::chrono::seconds(20);
  std::size_t event_loops = 0;  ///< 0: as many as there are CPUs
};

/// [api]: the admin API and the metrics.
struct ApiConfig {
  std::string listen = "127.0.0.1:7070";
  std::string read_token;     ///< never printed
  std::string operate_token;  ///< never printed
  Bytes max_body = Bytes{5} << 40;
  std::size_t max_connections = 256;
  Duration request_timeout = std::chrono::seconds(60);
  std::uint32_t rate_limit = 0;  ///< calls a second of each caller; 0: none
  std::uint32_t rate_burst = 0;  ///< at once; 0: two seconds' worth
  std::string metrics_alias;
  std::string certificate_file;
  std::string key_file;
};

/// [s3]: the endpoint for S3 clients.
struct S3Config {
  std::string listen = "127.0.0.1:9000";
  std::string certificate_file;
  std::string key_file;
  std::size_t max_connections = 2048;
  gateway::Config gateway;
};

enum class LogFormat : std::uint8_t { text, json };
BOOST_DESCRIBE_ENUM(LogFormat, text, json)

/// [log]: what the daemon tells on standard error.
struct LogConfig {
  LogLevel level = LogLevel::info;
  LogFormat format = LogFormat::text;
  Duration slow = std::chrono::seconds(10);  ///< 0: nothing is
};

/// How a group hears of what others write to its primary, or to any store where all take writes.
struct DetectConfig {
  bool webhook = false;
  bool scan = false;
  bool inotify = false;
  bool has_primary = true;
  Duration scan_interval{};                 ///< 0: as Changes sees fit
  Duration settle{};                        ///< that a file must rest
  std::string hook_secret;                  ///< never printed
  std::map<std::string, StoreSpec> places;  ///< of this node's stores, by their names in the group

  [[nodiscard]] bool any() const { return webhook || scan || inotify; }
};

/// All of godwit.toml, with secrets resolved.
struct Config {
  std::string file;  ///< where it was read from; empty: there is none
  NodeConfig node;
  ApiConfig api;
  std::optional<S3Config> s3;
  LogConfig log;
  std::map<std::string, StoreSpec> stores;
  std::vector<ReplicationConfig> groups;              ///< by name; each checked
  std::map<std::string, DetectConfig> detect;         ///< by group
  std::map<std::string, std::string> event_webhooks;  ///< the same; never printed
  std::vector<patroni::ClusterConfig> postgres;       ///< by name; each checked
  /// What file, environment and flags say, by "SECTION.KEY", to tell two of them apart; of a secret
  /// that is elsewhere what it is, for it may be renewed there. Never printed.
  std::map<std::string, std::string> settings;
};

/// "SECTION.KEY" of [node], [api] or [log], and its value as text.
using Overrides = std::vector<std::pair<std::string, std::string>>;

/// Failure: invalid_argument for an address that others can reach without a token.
[[nodiscard]] Result<void> check_reach(const ApiConfig& api);

/// Keys that the config has for a group without a primary, and that say something only where there
/// is one.
[[nodiscard]] std::vector<std::string> idle_keys(const Config& config,
                                                 const ReplicationConfig& group);

/// A key as docs/reference/config.md tells of it.
struct KeyInfo {
  std::string name;
  std::string values;    ///< "duration", "text", ...
  std::string fallback;  ///< empty: none
  std::string help;
};
/// The keys of one table of godwit.toml.
struct SectionInfo {
  std::string name;  ///< "stores.NAME"
  std::vector<KeyInfo> keys;
};
[[nodiscard]] std::vector<SectionInfo> config_sections();
/// The environment variable that sets a key of [node], [api] or [log]: "GODWIT_API_LISTEN".
[[nodiscard]] std::string variable_of(const std::string& section, const std::string& key);

/// Where godwit.toml is looked for when nobody names it, the first that exists; "~" is the home
/// directory, "." the one in which we are.
[[nodiscard]] const std::vector<std::string>& config_places();

/// Reads `named` if it is given, else $GODWIT_CONFIG, else the first of config_places(). A value of
/// the environment holds where the file says nothing, one of `overrides` whatever it says.
/// Failure: invalid_argument with file, line and key; unknown keys with the nearest match.
[[nodiscard]] Result<Config> load_config(World& world, const std::string& named,
                                         const std::string& working_directory,
                                         const Overrides& overrides = {});

/// The same of a text. Relative paths of stores and of `data_dir` begin in `working_directory`.
[[nodiscard]] Result<Config> parse_config(World& world, const std::string& text,
                                          const std::string& file, const Overrides& overrides = {},
                                          const std::string& working_directory = "/");

/// What a daemon runs when there is no file: the group `backups` from the variables
/// PRIMARY_REGION, PRIMARY_ENDPOINT, PRIMARY_BUCKET, the same with SECONDARY_, DO_SPACES_KEY,
/// DO_SPACES_SECRET, REPLICATION_MAX_WORKERS, REPLICATION_LAG_THRESHOLD (seconds) and
/// REPLICATION_RETRY_MAX. Changes nothing where `config` has groups, or where neither bucket is
/// set. Failure: invalid_argument naming the variable.
[[nodiscard]] Result<void> add_group_of_environment(World& world, Config& config);

/// The variables of add_group_of_environment, and what each means.
[[nodiscard]] const std::vector<KeyInfo>& group_variables();

}  // namespace godwit::service
