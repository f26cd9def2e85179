#pragma once

#include <boost/describe/enum.hpp>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"
#include "godwit/log.h"
#include "world/world.h"

namespace godwit::config {

/// [api]: the admin API and the metrics.
struct ApiConfig {
  std::string listen = "127.0.0.1:7070";
  std::string read_token;     ///< never printed
  std::string operate_token;  ///< never printed
  std::string metrics_token;  ///< never printed
  /// The contents of `generated_token_path`, which the daemon fills in. Never printed.
  std::string generated_token;
  std::size_t max_connections = 256;

  std::uint32_t rate_limit = 0;  ///< requests per second per caller; 0: unlimited

  std::string metrics_alias;  ///< name prefix for extra copies of four Prometheus metrics
  std::string certificate_file;
  std::string key_file;
  std::vector<std::string> trusted_proxies = {};  ///< those of [s3]

  /// Returns the tokens that grant full access. A configured token replaces the generated one.
  [[nodiscard]] const std::string& full_access_tokens() const {
    return operate_token.empty() ? generated_token : operate_token;
  }
  [[nodiscard]] bool has_tokens() const {
    return !read_token.empty() || !metrics_token.empty() || !full_access_tokens().empty();
  }
};

enum class LogFormat : std::uint8_t { text, json };
BOOST_DESCRIBE_ENUM(LogFormat, text, json)

/// [log]: logging to standard error.
struct LogConfig {
  LogLevel level = LogLevel::info;
  LogFormat format = LogFormat::text;
  std::string access_file;  ///< the access log; empty: none
  /// Requests and store calls that take longer are logged as warnings. Only tests change this.
  Duration slow_threshold = std::chrono::seconds(10);
};

/// The part of a parsed config file that all daemons share.
struct CommonConfig {
  std::string file;  ///< path of the config file; empty if there is none
  ApiConfig api;
  LogConfig log;
  /// Every explicit setting from the file, environment and flags, keyed by "SECTION.KEY". Reloads
  /// compare these maps. Secrets are stored resolved, so that rotation is detected. Never printed.
  std::map<std::string, std::string> settings;
  std::string inline_secret;  ///< the key of a secret that the file itself contains, if any
};

/// Pairs of "SECTION.KEY" and value, for keys in [node], [api] or [log].
using Overrides = std::vector<std::pair<std::string, std::string>>;

/// Fails with invalid_argument if the API has a non-loopback address but no operate token.
[[nodiscard]] Result<void> check_listen_security(const ApiConfig& api);

/// Describes a config key for docs/reference/config.md.
struct KeyInfo {
  std::string name;
  std::string values;    ///< "duration", "text", ...
  std::string fallback;  ///< default value, if any
  std::string help;
};

/// The keys of one table of a config file.
struct SectionInfo {
  std::string name;  ///< "stores.NAME"
  std::vector<KeyInfo> keys;
};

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
