#include "config/starter.h"

#include <fmt/format.h>

#include <toml++/toml.h>
#include <algorithm>
#include <array>
#include <cctype>
#include <filesystem>
#include <sstream>

#include "base/checksum.h"
#include "world/disk.h"
#include "world/secret.h"

namespace godwit::config {
namespace {

constexpr std::string_view kTemplate = R"([node]
data_dir = {data_dir}
cluster_secret = {cluster_secret}

[api]
listen = {api_listen}

[stores]
{stores}
[groups.main]
primary = "{primary}"
targets = [{targets}]
mode = {mode}
{versions}
[s3]
listen = {s3_listen}
new_buckets_in = "main"

[s3.keys.{key}]
secret_key = {secret_key}
all = ["*"]
)";

/// Names a store after its directory, bucket or service. Appending stores renames no earlier one.
std::string name_for(const StoreSpec& spec, const std::vector<std::string>& taken) {
  constexpr std::size_t kMaxLength = 40;
  std::string path = spec.name.empty() ? spec.prefix : spec.name;
  if (path == "*") path = spec.options.contains("endpoint") ? spec.options.at("endpoint") : "s3";
  while (path.ends_with('/')) path.pop_back();
  std::string base = path.substr(path.rfind('/') + 1, kMaxLength);
  std::ranges::replace_if(base, [](unsigned char c) { return std::isalnum(c) == 0; }, '-');
  if (base.empty() || base.starts_with('-')) base = "store" + base;
  std::string name = base;
  for (int n = 2; std::ranges::count(taken, name) > 0; ++n) name = fmt::format("{}-{}", base, n);
  return name;
}

Result<std::string> default_data_dir(World& world, const StoreSpec& primary) {
  std::string state = world.environment("XDG_STATE_HOME").value_or("");
  const std::string home = world.environment("HOME").value_or("");
  if (state.empty() && home.empty()) {
    return fail(Error(Code::invalid_argument, "$HOME is not set").with_hint("pass --data-dir DIR"));
  }
  if (state.empty()) state = home + "/.local/state";
  const std::string hash = to_hex(sha256(as_bytes(primary.to_url())));
  return fmt::format("{}/godwit/{}-{}", state, name_for(primary, {}), hash.substr(0, 12));
}

}  // namespace

std::string toml_string(const std::string& text) {
  std::ostringstream out;
  out << toml::toml_formatter(toml::value(text), toml::format_flags::allow_unicode_strings);
  return out.str();
}

Result<void> create_secret(World& world, const std::string& directory, const std::string& path) {
  Disk& disk = world.disk();
  GODWIT_TRY(const auto existing, read_secret_if_there(disk, path, kKiB));
  if (existing) return {};
  GODWIT_CHECK(make_private_directory(disk, directory, std::array{path}));
  GODWIT_CHECK(replace_file(disk, path, as_bytes(new_secret(world) + "\n"), Access::owner_only));
  return {};
}

Result<StarterConfig> prepare_starter(World& world, const Starter& starter,
                                      const std::string& working_directory) {
  std::string data_dir = starter.data_dir;
  std::vector<std::string> names;
  std::vector<std::string> targets;
  std::string stores;
  for (const std::string& location : starter.stores) {
    GODWIT_TRY(const StoreSpec spec, parse_store_url(location, working_directory));
    if (data_dir.empty()) {
      GODWIT_TRY(data_dir, default_data_dir(world, spec));
    }
    const std::string name = name_for(spec, names);
    if (!names.empty()) targets.push_back(fmt::format(R"({{ store = "{}" }})", name));
    names.push_back(name);
    stores += fmt::format("{}.url = {}\n", name, toml_string(spec.to_url()));
  }
  if (names.empty()) return fail(Code::invalid_argument, "no store is given");
  data_dir = (std::filesystem::path(working_directory) / data_dir).lexically_normal();
  if (data_dir.ends_with('/')) data_dir.pop_back();
  StarterConfig result{.secret_file = data_dir + "/s3_secret"};
  const std::string cluster_secret_file = data_dir + "/cluster_secret";
  const std::string versions =
      starter.keep_versions.empty()
          ? ""
          : fmt::format("keep_versions = {}\n", toml_string(starter.keep_versions));
  result.text = fmt::format(
      kTemplate, fmt::arg("cluster_secret", toml_string("file:" + cluster_secret_file)),
      fmt::arg("versions", versions), fmt::arg("data_dir", toml_string(data_dir)),
      fmt::arg("api_listen", toml_string(starter.api_listen)), fmt::arg("stores", stores),
      fmt::arg("primary", names.front()),
      fmt::arg("targets", fmt::to_string(fmt::join(targets, ", "))),
      fmt::arg("mode", toml_string(starter.mode)),
      fmt::arg("s3_listen", toml_string(starter.s3_listen)), fmt::arg("key", Starter::kAccessKey),
      fmt::arg("secret_key", toml_string("file:" + result.secret_file)));
  GODWIT_CHECK(create_secret(world, data_dir, result.secret_file));
  GODWIT_CHECK(create_secret(world, data_dir, cluster_secret_file));
  GODWIT_TRY(result.config,
             parse_config(world, result.text, "the generated config", {}, working_directory));
  return result;
}

}  // namespace godwit::config
