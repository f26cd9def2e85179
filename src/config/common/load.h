#pragma once

#include <string>
#include <vector>

#include "base/program.h"
#include "config/common/config.h"

// Finds a config file, and checks who may read and write it.
namespace godwit::config {

struct ConfigFile {
  std::string path;  ///< empty if there is no file
  std::string text;
};

/// Returns where `program` looks for its config. "~" is the home and "." the working directory.
[[nodiscard]] std::vector<std::string> search_path(const Program& program);

/// Reads `explicit_path`, or else the file that the program's variable CONFIG names, or else the
/// first file of `search_path`. Errors: invalid_argument if a named file is missing, or if other
/// users control the file in the working directory.
[[nodiscard]] Result<ConfigFile> find_config_file(World& world, const Program& program,
                                                  const std::string& explicit_path,
                                                  const std::string& working_directory);

/// Returns the environment variable for a key, such as "GODWIT_API_LISTEN".
[[nodiscard]] std::string variable_of(const Program& program, const std::string& section,
                                      const std::string& key);

/// Fails with invalid_argument if the config file contains a secret that other users can read.
[[nodiscard]] Result<void> check_inline_secret(Disk& disk, const CommonConfig& config);

}  // namespace godwit::config
