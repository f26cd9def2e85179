#include "cli/config.h"

#include <fmt/format.h>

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

}  // namespace

Result<Config> load_config(World& world, const std::string& explicit_path,
                           const std::string& working_directory, const std::string& node) {
  GODWIT_TRY(config::Config read, config::load_config(world, explicit_path, working_directory,
                                                      config::choose_node(node)));
  Config config{.remotes = std::move(read.stores), .file = std::move(read.file)};
  for (const ReplicationConfig& group : read.groups) config.groups.push_back(group.name);
  GODWIT_TRY(config.api, api_url(read.api));
  config.token = read.api.operate_token.empty() ? read.api.read_token : read.api.operate_token;
  if (read.s3 && read.api.operate_token.empty()) {
    config.generated_token_file = config::generated_token_path(read.node);
  }
  config.ca_file = read.node.ca_file;
  add_rclone(config, world);
  return config;
}

}  // namespace godwit::cli
