#include "cli/config.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/text.h"
#include "cli/common/api_client.h"
#include "config/config.h"
#include "world/disk.h"

namespace godwit::cli {
namespace {

constexpr Bytes kMaxFileSize = kMiB;

/// Converts one section of rclone.conf to a store specification.
Result<StoreSpec> rclone_remote(const std::string& file, const std::string& name,
                                const std::map<std::string, std::string>& section) {
  const auto get = [&section](const char* key) {
    const auto found = section.find(key);
    return found == section.end() ? std::string() : found->second;
  };
  StoreSpec spec;
  const std::string type = get("type");
  if (type == "local") {
    spec.scheme = "file";
    return spec;
  }
  if (type != "s3") {
    return fail(
        Error(Code::unsupported, fmt::format("{}: remote '{}' is of type '{}'", file, name, type))
            .with_hint("godwit supports only rclone remotes of type s3 and local"));
  }
  spec.scheme = "s3";
  for (const char* option : {"endpoint", "region", "profile", "storage_class"}) {
    if (!get(option).empty()) spec.options[option] = get(option);
  }
  const std::string endpoint = get("endpoint");
  if (!endpoint.empty() && !endpoint.contains("://"))
    spec.options["endpoint"] = "https://" + endpoint;
  if (get("force_path_style") == "false") spec.options["addressing"] = "virtual";
  if (!get("access_key_id").empty()) {
    spec.secrets["access_key"] = get("access_key_id");
    spec.secrets["secret_key"] = get("secret_access_key");
    spec.secrets["session_token"] = get("session_token");
  }
  return spec;
}

/// Like `trim`, but also strips carriage returns.
std::string trim_line(std::string_view text) {
  const std::size_t first = text.find_first_not_of(" \t\r");
  if (first == std::string::npos) return {};
  return std::string(text.substr(first, text.find_last_not_of(" \t\r") - first + 1));
}

}  // namespace

Result<std::map<std::string, Result<StoreSpec>>> parse_rclone(const std::string& text,
                                                              const std::string& file) {
  std::map<std::string, std::map<std::string, std::string>> sections;
  std::string section;
  for (const std::string_view raw_line : split(text, '\n')) {
    const std::string line = trim_line(raw_line);
    if (line.empty() || line[0] == '#' || line[0] == ';') continue;
    if (line.starts_with("RCLONE_ENCRYPT_")) {
      return fail(Error(Code::unsupported, file + " is encrypted")
                      .with_hint("define the store in godwit.toml ([stores.NAME])"));
    }
    if (line.front() == '[' && line.back() == ']') {
      section = line.substr(1, line.size() - 2);
      sections[section];
      continue;
    }
    const std::size_t equals = line.find('=');
    if (equals == std::string::npos || section.empty()) {
      return fail(Code::invalid_argument,
                  fmt::format("{}: '{}' is not a valid setting", file, line));
    }
    sections[section][trim_line(line.substr(0, equals))] = trim_line(line.substr(equals + 1));
  }
  std::map<std::string, Result<StoreSpec>> remotes;
  for (const auto& [name, values] : sections) {
    remotes.emplace(name, rclone_remote(file, name, values));
  }
  return remotes;
}

namespace {

void add_rclone(Config& config, World& world) {
  const std::string home = world.environment("HOME").value_or("");
  const std::string file =
      world.environment("RCLONE_CONFIG").value_or(home + "/.config/rclone/rclone.conf");
  const auto text = read_file_if_there(world.disk(), file, kMaxFileSize);
  if (text && !*text) return;
  auto remotes = text ? parse_rclone(**text, file) : fail(Error(text.error()));
  if (!remotes) {
    config.unusable.emplace("", std::move(remotes).error());
    return;
  }
  for (auto& [name, spec] : *remotes) {
    if (spec) {
      config.remotes.emplace(name, *std::move(spec));
    } else {
      config.unusable.emplace(name, std::move(spec).error());
    }
  }
}

/// Makes the daemon that `read` describes the daemon of `config`.
Result<void> use_daemon(Config& config, const config::Config& read) {
  config.groups.clear();
  for (const GroupConfig& group : read.groups) {
    config.groups.push_back(group.name);
    std::vector<std::string>& urls = config.store_urls[group.name] = {};
    for (const StoreConfig& store : group.stores) urls.push_back(store.url);
    std::erase(urls, "");
  }
  for (const auto& [name, spec] : read.stores) {
    if (std::ranges::count(config.groups, name) == 0) config.remotes.emplace(name, spec);
  }
  GODWIT_TRY(config.api, api_url(read.api));
  config.unchosen_nodes = read.unchosen_nodes;
  config.token = read.api.operate_token.empty() ? read.api.read_token : read.api.operate_token;
  const bool generates_token = read.s3 && read.api.operate_token.empty();
  config.generated_token_file = generates_token ? config::generated_token_path(read.node) : "";
  if (config.ca_file.empty()) config.ca_file = read.node.ca_file;
  return {};
}

// Each `godwit serve` locks the file serving/ID.lock in the user's state directory, and then writes
// the path of its config to serving/ID. An entry whose lock is free belongs to a dead process.

/// Returns the configs of the user's running `godwit serve` processes, and removes dead entries.
std::vector<std::string> served_configs(World& world) {
  std::vector<std::string> files;
  const std::string state = user_state_directory(world);
  if (state.empty()) return files;
  Disk& disk = world.disk();
  for (const auto& entry : disk.list(state + "/serving").value_or(std::vector<DirectoryEntry>())) {
    if (entry.name.contains('.')) continue;
    const std::string path = fmt::format("{}/serving/{}", state, entry.name);
    const auto lock = disk.lock(path + ".lock");
    if (lock) {
      // After a failure, the next command tries again.
      if (disk.remove_file(path)) std::ignore = disk.remove_file(path + ".lock");
    } else if (lock.error().code() == Code::precondition_failed) {
      if (const auto file = read_file(disk, path, kMaxFileSize)) files.push_back(*file);
    }
  }
  return files;
}

/// Prefers the user's running `godwit serve` to the daemon of `found`, a config that the user has
/// not chosen. If that daemon has run on this machine too, the user must choose.
Result<void> prefer_served(Config& config, World& world, const config::Config& found,
                           const std::string& working_directory) {
  for (const std::string& file : served_configs(world)) {
    // A service whose data_dir is gone must not break the commands that need no daemon.
    const auto served = config::load_config(world, file, working_directory);
    if (!served) continue;
    if (config.served.empty()) GODWIT_CHECK(use_daemon(config, *served));
    config.served.push_back(file);
  }
  const auto has_run = [&world](const GroupConfig& group) {
    return world.disk().stat(group.data_dir).has_value();
  };
  if (std::ranges::any_of(found.groups, has_run)) config.served.push_back(found.file);
  return {};
}

void disable_ambiguous_remotes(Config& config) {
  for (const std::string& name : config.groups) {
    if (config.remotes.erase(name) + config.unusable.erase(name) == 0) continue;
    config.unusable.emplace(
        name, Error(Code::invalid_argument, fmt::format("'{}' is both a group and a remote", name))
                  .with_hint("rename the remote, or choose the group with --group"));
  }
}

}  // namespace

std::string user_state_directory(World& world) {
  const auto state = world.environment("XDG_STATE_HOME");
  if (state && state->starts_with('/')) return *state + "/godwit";
  const auto home = world.environment("HOME");
  return home && home->starts_with('/') ? *home + "/.local/state/godwit" : "";
}

Result<std::shared_ptr<void>> announce_daemon(World& world, const std::string& config_file) {
  const std::string state = user_state_directory(world);
  if (state.empty()) return fail(Code::invalid_argument, "$HOME is not set");
  GODWIT_CHECK(world.disk().make_directory(state + "/serving", Access::owner_only));
  const std::string path = fmt::format("{}/serving/{:016x}", state, world.random());
  GODWIT_TRY(std::shared_ptr<void> lock, world.disk().lock(path + ".lock"));
  GODWIT_CHECK(replace_file(world.disk(), path, as_bytes(config_file)));
  return lock;
}

Result<Config> load_config(World& world, const std::string& explicit_path,
                           const std::string& working_directory, const std::string& node) {
  GODWIT_TRY(const config::Config read, config::load_config(world, explicit_path, working_directory,
                                                            config::choose_node(node)));
  Config config{.file = read.file};
  GODWIT_CHECK(use_daemon(config, read));
  add_rclone(config, world);
  const bool is_named =
      !explicit_path.empty() || !world.environment("GODWIT_CONFIG").value_or("").empty();
  const bool has_daemon = !read.groups.empty() || read.settings.contains("api.listen");
  const bool is_here = has_daemon && world.disk().stat(working_directory + "/godwit.toml");
  if (!is_named && !is_here) GODWIT_CHECK(prefer_served(config, world, read, working_directory));
  disable_ambiguous_remotes(config);
  return config;
}

}  // namespace godwit::cli
