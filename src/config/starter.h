#pragma once

#include <string>
#include <vector>

#include "config/config.h"
#include "config/manifest.h"

// The config that `godwit serve` runs and `godwit init` writes.
namespace godwit::config {

/// One group with a primary, and an S3 endpoint on which one access key may do everything.
struct Starter {
  static constexpr const char* kAccessKey = "admin";
  static constexpr const char* kNoDetection = "off";

  std::vector<std::string> stores;  ///< URLs or paths; the first is the primary of a new group
  std::string mode = {};            ///< empty: semi_sync, or async for a single store
  std::string keep_versions;        ///< a duration; empty: older versions are not kept
  std::string s3_listen = S3Config().listen;
  std::string api_listen = ApiConfig().listen;
  std::string data_dir;      ///< if empty, see `place_stores`
  std::string ca_file = {};  ///< absolute; empty: the system's CAs
  /// The group's `detect_changes`, or `kNoDetection`. If empty, daemon/setup.h chooses.
  std::string detect_changes = {};
};

/// The result of `prepare_starter`.
struct StarterConfig {
  std::string text;  ///< a godwit.toml with absolute paths and without secrets
  Config config;     ///< `text`, parsed
  std::string secret_file;
};

/// Renders and validates the config. Creates `data_dir` and the secrets in that directory, unless
/// they exist. Blocks. Errors: invalid_argument; those of `Disk`.
[[nodiscard]] Result<StarterConfig> prepare_starter(World& world, const Starter& starter,
                                                    const Placement& placement,
                                                    const std::string& working_directory);

/// Returns the file in which a generated config keeps its cluster secret.
[[nodiscard]] inline std::string cluster_secret_path(const std::string& data_dir) {
  return data_dir + "/cluster_secret";
}

/// Returns the lines of the group's table from `mode` on, for a group of `stores` stores.
[[nodiscard]] std::string render_write_settings(const Starter& starter, std::size_t stores);
/// Returns `name` as a TOML key.
[[nodiscard]] std::string toml_key(const std::string& name);
/// Returns `text` as a quoted TOML string.
[[nodiscard]] std::string toml_string(const std::string& text);
/// Writes a random secret to `path` in the private `directory`, unless the file exists. Blocks.
[[nodiscard]] Result<void> create_secret(World& world, const std::string& directory,
                                         const std::string& path);

}  // namespace godwit::config
