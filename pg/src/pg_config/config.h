#pragma once

#include <string>
#include <vector>

#include "config/common/load.h"
#include "patroni/cluster_config.h"

namespace godwit::pg {

inline constexpr Program kProgram{.name = "godwit-pg", .variable_prefix = "GODWIT_PG_"};
/// Differs from godwit's address, so that both daemons can run on one machine.
inline constexpr const char* kDefaultListen = "127.0.0.1:7432";

/// [node]: settings of this process.
struct NodeConfig {
  std::string data_dir = "/var/lib/godwit-pg";
  std::string ca_file;
};

/// The parsed godwit-pg.toml, with secrets resolved.
struct Config : config::CommonConfig {
  NodeConfig node;
  std::vector<patroni::ClusterConfig> clusters;  ///< validated and sorted by name
};

/// Loads the file that `config::find_config_file` finds. Without a file, there are no clusters.
/// Errors: those of `find_config_file`, `parse_config` and `check_inline_secret`.
[[nodiscard]] Result<Config> load_config(World& world, const std::string& explicit_path,
                                         const std::string& working_directory,
                                         const config::Overrides& overrides = {});

/// Parses `text`. `overrides` take precedence over the text, and the text over the environment.
/// Errors: invalid_argument with file, line and key.
[[nodiscard]] Result<Config> parse_config(World& world, const std::string& text,
                                          const std::string& file,
                                          const config::Overrides& overrides = {});

/// Returns all tables with their keys, in the order of the reference documentation.
[[nodiscard]] std::vector<config::SectionInfo> config_sections();

}  // namespace godwit::pg
