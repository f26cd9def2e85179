#include "config/starter.h"

#include <fmt/format.h>

#include <toml++/toml.h>
#include <algorithm>
#include <array>
#include <cctype>
#include <sstream>

#include "world/disk.h"
#include "world/secret.h"

namespace godwit::config {
namespace {

constexpr std::string_view kTemplate = R"([node]
data_dir = {data_dir}
cluster_secret = {cluster_secret}
{ca_file}
[api]
listen = {api_listen}

[stores]
{stores}
[groups.{group_key}]
primary = {primary}
targets = [{targets}]
{write_settings}
[s3]
listen = {s3_listen}
new_buckets_in = {group}

[s3.keys.{key}]
secret_key = {secret_key}
all = ["*"]
)";

}  // namespace

std::string toml_key(const std::string& name) {
  const auto is_bare = [](unsigned char c) { return std::isalnum(c) != 0 || c == '-' || c == '_'; };
  return std::ranges::all_of(name, is_bare) ? name : toml_string(name);
}

std::string toml_string(const std::string& text) {
  std::ostringstream out;
  out << toml::toml_formatter(toml::value(text), toml::format_flags::allow_unicode_strings);
  return out.str();
}

std::string render_write_settings(const Starter& starter, std::size_t stores) {
  std::string mode = starter.mode;
  if (mode.empty()) mode = stores == 1 ? "async" : "semi_sync";
  std::string text = fmt::format("mode = {}\n", toml_string(mode));
  // Otherwise the loss of either store would stop all writes.
  if (stores == 2 && mode != "async") text += "on_insufficient_acks = \"degrade\"\n";
  if (!starter.detect_changes.empty() && starter.detect_changes != Starter::kNoDetection)
    text += fmt::format("detect_changes = {}\n", toml_string(starter.detect_changes));
  if (starter.keep_versions.empty()) return text;
  return text + fmt::format("keep_versions = {}\n", toml_string(starter.keep_versions));
}

Result<void> create_secret(World& world, const std::string& directory, const std::string& path) {
  Disk& disk = world.disk();
  GODWIT_TRY(const auto existing, read_secret_if_there(disk, path, kKiB));
  if (existing) return {};
  // An operator may have supplied the secret of `admin`.
  GODWIT_CHECK(make_private_directory(disk, directory, std::array{path, directory + "/s3_secret"}));
  GODWIT_CHECK(replace_file(disk, path, as_bytes(new_secret(world) + "\n"), Access::owner_only));
  return {};
}

Result<StarterConfig> prepare_starter(World& world, const Starter& starter,
                                      const Placement& placement,
                                      const std::string& working_directory) {
  const std::string& data_dir = placement.data_dir;
  const Manifest& manifest = placement.manifest;
  std::vector<std::string> targets;
  std::string stores;
  for (const std::string& name : manifest.members) {
    if (name != manifest.primary) {
      targets.push_back(fmt::format("{{ store = {} }}", toml_string(name)));
    }
    stores += fmt::format("{}.url = {}\n", toml_key(name), toml_string(manifest.urls.at(name)));
  }
  const std::string ca_file =
      starter.ca_file.empty() ? "" : fmt::format("ca_file = {}\n", toml_string(starter.ca_file));
  std::string settings = render_write_settings(starter, manifest.members.size());
  if (!targets.empty()) settings += "failback = \"auto\"\n";
  if (placement.shards > 1) settings += fmt::format("shards = {}\n", placement.shards);
  StarterConfig result{.secret_file = data_dir + "/s3_secret"};
  const std::string cluster_secret_file = cluster_secret_path(data_dir);
  result.text = fmt::format(
      kTemplate, fmt::arg("cluster_secret", toml_string("file:" + cluster_secret_file)),
      fmt::arg("data_dir", toml_string(data_dir)),
      fmt::arg("api_listen", toml_string(starter.api_listen)), fmt::arg("stores", stores),
      fmt::arg("primary", toml_string(manifest.primary)), fmt::arg("ca_file", ca_file),
      fmt::arg("group_key", toml_key(manifest.group)),
      fmt::arg("group", toml_string(manifest.group)),
      fmt::arg("targets", fmt::to_string(fmt::join(targets, ", "))),
      fmt::arg("write_settings", settings), fmt::arg("s3_listen", toml_string(starter.s3_listen)),
      fmt::arg("key", Starter::kAccessKey),
      fmt::arg("secret_key", toml_string("file:" + result.secret_file)));
  GODWIT_CHECK(create_secret(world, data_dir, result.secret_file));
  GODWIT_CHECK(create_secret(world, data_dir, cluster_secret_file));
  GODWIT_TRY(result.config,
             parse_config(world, result.text, "the generated config", {}, working_directory));
  return result;
}

}  // namespace godwit::config
