#include "config/common/load.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>

#include "world/disk.h"

namespace godwit::config {
namespace {

constexpr Bytes kMaxFileSize = kMiB;

/// Replaces a leading "~" or "." of `path`.
std::string expand_path(const std::string& path, const std::string& home,
                        const std::string& working_directory) {
  if (path.starts_with("~/")) return home + path.substr(1);
  if (path.starts_with("./")) return working_directory + path.substr(1);
  return path;
}

/// Rejects a config that another user has put in the working directory, such as /tmp. Such a config
/// could send this user's tokens anywhere.
Result<void> check_owner(Disk& disk, const std::string& path) {
  GODWIT_TRY(const FileStat stat, disk.stat(path));
  const Permissions& permissions = stat.permissions;
  const bool is_trusted = permissions.owner == ::geteuid() || permissions.owner == 0;
  if (is_trusted && (permissions.mode & S_IWOTH) == 0) return {};
  return fail(Error(Code::invalid_argument, path + " belongs to another user, or all may write it")
                  .with_hint("if you trust the file, name it with --config"));
}

}  // namespace

Result<void> check_inline_secret(Disk& disk, const CommonConfig& config) {
  if (config.inline_secret.empty()) return {};
  auto is_private = read_secret_if_there(disk, config.file, kMaxFileSize);
  if (is_private) return {};
  return fail(std::move(is_private).error().with_context(config.inline_secret + " is a secret"));
}

std::string variable_of(const Program& program, const std::string& section,
                        const std::string& key) {
  std::string name = program.variable(fmt::format("{}_{}", section, key));
  std::ranges::transform(name, name.begin(),
                         [](unsigned char c) { return static_cast<char>(std::toupper(c)); });
  return name;
}

std::vector<std::string> search_path(const Program& program) {
  const std::string file = fmt::format("{}.toml", program.name);
  return {"./" + file, "~/.config/godwit/" + file, "/etc/godwit/" + file};
}

Result<ConfigFile> find_config_file(World& world, const Program& program,
                                    const std::string& explicit_path,
                                    const std::string& working_directory) {
  const std::string home = world.environment("HOME").value_or("");
  std::vector<std::string> paths;
  for (const std::string& path : search_path(program)) {
    paths.push_back(expand_path(path, home, working_directory));
  }
  const std::string wanted = explicit_path.empty()
                                 ? world.environment(program.variable("CONFIG")).value_or("")
                                 : explicit_path;
  if (!wanted.empty()) paths = {wanted};
  for (const std::string& path : paths) {
    GODWIT_TRY(const auto text, read_file_if_there(world.disk(), path, kMaxFileSize));
    if (!text) continue;
    const bool is_in_working_directory = wanted.empty() && path == paths.front();
    if (is_in_working_directory) GODWIT_CHECK(check_owner(world.disk(), path));
    return ConfigFile{.path = path, .text = *text};
  }
  if (wanted.empty()) return ConfigFile();
  return fail(Code::invalid_argument, fmt::format("config {} does not exist", wanted));
}

}  // namespace godwit::config
