#include "config/manifest.h"

#include <fmt/format.h>

#include <toml++/toml.h>
#include <algorithm>
#include <cctype>
#include <functional>
#include <sstream>

#include "base/checksum.h"
#include "world/disk.h"

namespace godwit::config {
namespace {

std::string manifest_path(const std::string& data_dir) { return data_dir + "/stores.toml"; }

/// Returns the manifest in `data_dir`, which is empty if the file does not exist.
Result<Manifest> load_manifest(Disk& disk, const std::string& data_dir) {
  const std::string path = manifest_path(data_dir);
  GODWIT_TRY(const auto text, read_file_if_there(disk, path, kMiB));
  Manifest manifest;
  if (!text) return manifest;
  try {
    const toml::table file = toml::parse(*text);
    manifest.group = file["group"].value_or(manifest.group);
    manifest.primary = file["primary"].value_or("");
    if (const toml::array* const members = file["members"].as_array()) {
      for (const toml::node& name : *members) manifest.members.emplace_back(name.value_or(""));
    }
    if (const toml::table* const urls = file["urls"].as_table()) {
      for (const auto& [name, url] : *urls) manifest.urls.emplace(name.str(), url.value_or(""));
    }
    if (const toml::table* const chosen = file["detect_changes"].as_table()) {
      for (const auto& [name, methods] : *chosen)
        manifest.detect_changes.emplace(name.str(), methods.value_or(""));
    }
    return manifest;
  } catch (const toml::parse_error& error) {
    return fail(Error(Code::corrupted, fmt::format("{}: {}", path, error.description()))
                    .with_hint("mount all disks, then delete the file"));
  }
}

/// Returns the name under which the manifest lists the store's URL, or "".
std::string listed_name(const Manifest& manifest, const GivenStore& store) {
  const std::string url = store.spec.to_url();
  for (const auto& [name, listed] : manifest.urls) {
    if (listed == url) return name;
  }
  return "";
}

/// Returns true if the manifest lists the store's URL, and the store's marker, if any, agrees.
bool is_listed(const Manifest& manifest, const GivenStore& store) {
  const std::string name = listed_name(manifest, store);
  if (!store.is_marked()) return !name.empty();
  // Disks can swap their mount points, so the marker may have any of the manifest's names.
  return !name.empty() && store.group == manifest.group && manifest.urls.contains(store.name);
}

/// Names a store after its directory, bucket or service.
std::string name_for(const StoreSpec& spec, const Manifest& taken) {
  constexpr std::size_t kMaxLength = 40;
  std::string path = spec.name.empty() ? spec.prefix : spec.name;
  if (path == "*") path = spec.options.contains("endpoint") ? spec.options.at("endpoint") : "s3";
  while (path.ends_with('/')) path.pop_back();
  std::string base = path.substr(path.rfind('/') + 1, kMaxLength);
  std::ranges::replace_if(base, [](unsigned char c) { return std::isalnum(c) == 0; }, '-');
  if (base.empty() || base.starts_with('-')) base = "store" + base;
  std::string name = base;
  for (int n = 2; taken.urls.contains(name); ++n) name = fmt::format("{}-{}", base, n);
  return name;
}

/// Returns the folder that holds the default data directories.
Result<std::string> state_folder(World& world) {
  const std::string state = world.environment("XDG_STATE_HOME").value_or("");
  const std::string home = world.environment("HOME").value_or("");
  if (!state.empty()) return state + "/godwit";
  if (!home.empty()) return home + "/.local/state/godwit";
  return fail(Error(Code::invalid_argument, "$HOME is not set").with_hint("pass --data-dir DIR"));
}

std::string default_data_dir(const std::string& folder, const StoreSpec& first) {
  const std::string hash = to_hex(sha256(as_bytes(first.to_url())));
  return fmt::format("{}/{}-{}", folder, name_for(first, {}), hash.substr(0, 12));
}

/// Returns the readable manifests below `folder`, the most recently saved first.
std::vector<Placement> manifests_in(Disk& disk, const std::string& folder) {
  std::multimap<WallTime, Placement, std::greater<>> by_time;
  for (const DirectoryEntry& entry : disk.list(folder).value_or(std::vector<DirectoryEntry>())) {
    const std::string data_dir = folder + "/" + entry.name;
    const Result<FileStat> file = disk.stat(manifest_path(data_dir));
    const Result<Manifest> manifest = load_manifest(disk, data_dir);
    if (file && manifest) by_time.emplace(file->modified, Placement{data_dir, *manifest});
  }
  std::vector<Placement> manifests;
  for (auto& [time, placement] : by_time) manifests.push_back(std::move(placement));
  return manifests;
}

Result<std::string> find_data_dir(World& world, const std::vector<GivenStore>& stores) {
  GODWIT_TRY(const std::string folder, state_folder(world));
  const std::vector<Placement> manifests = manifests_in(world.disk(), folder);
  const auto home_of = [&manifests](const GivenStore& store) {
    const auto found = std::ranges::find_if(
        manifests, [&store](const Placement& each) { return is_listed(each.manifest, store); });
    return found == manifests.end() ? "" : found->data_dir;
  };
  std::string data_dir;
  for (const GivenStore& store : stores) {
    const std::string home = store.is_marked() ? home_of(store) : "";
    if (data_dir.empty()) data_dir = home;
    if (home.empty() || home == data_dir) continue;
    return fail(Error(Code::invalid_argument,
                      fmt::format("the stores belong to two services, with state in {} and {}",
                                  data_dir, home))
                    .with_hint("to merge their objects, choose one with --data-dir"));
  }
  if (data_dir.empty()) data_dir = home_of(stores.front());
  return data_dir.empty() ? default_data_dir(folder, stores.front().spec) : data_dir;
}

/// Returns the names in the stores' markers, with "" for a store without a marker.
Result<std::vector<std::string>> marked_names(const std::vector<GivenStore>& stores,
                                              const std::string& group) {
  std::vector<std::string> names;
  for (const GivenStore& store : stores) {
    const std::string url = store.spec.to_url();
    if (store.is_marked() && store.group != group) {
      return fail(
          Error(Code::invalid_argument,
                fmt::format("{} belongs to the group '{}', not to '{}'", url, store.group, group))
              .with_hint("if that group's config is lost, see godwit recover --help"));
    }
    const auto twin = std::ranges::find(names, store.name);
    if (store.is_marked() && twin != names.end()) {
      const GivenStore& other = *(stores.begin() + (twin - names.begin()));
      return fail(Error(Code::invalid_argument, fmt::format("{} and {} are both the store '{}'",
                                                            other.spec.to_url(), url, store.name))
                      .with_hint("omit the one that is a copy or belongs to another service"));
    }
    names.push_back(store.name);
  }
  return names;
}

/// Names the stores, and adds them to the manifest.
Result<Placement> add_stores(Placement placement, const std::vector<GivenStore>& stores) {
  Manifest& manifest = placement.manifest;
  GODWIT_TRY(std::vector<std::string> names, marked_names(stores, manifest.group));
  for (const std::string& name : names) {
    if (!name.empty()) manifest.urls.try_emplace(name);
  }
  const auto first_marked = std::ranges::find_if(stores, &GivenStore::is_marked);
  for (std::size_t i = 0; i < stores.size(); ++i) {
    if (stores[i].is_marked()) continue;
    const std::string listed = listed_name(manifest, stores[i]);
    const bool keeps_name =
        std::ranges::count(manifest.members, listed) > 0 && std::ranges::count(names, listed) == 0;
    names[i] = keeps_name ? listed : name_for(stores[i].spec, manifest);
    manifest.urls.try_emplace(names[i]);
  }
  for (const GivenStore& store : stores) {
    const std::string listed = listed_name(manifest, store);
    if (!listed.empty()) manifest.urls[listed].clear();
  }
  for (std::size_t i = 0; i < stores.size(); ++i) manifest.urls[names[i]] = stores[i].spec.to_url();
  if (std::ranges::count(names, manifest.primary) == 0) {
    manifest.primary = first_marked == stores.end() ? names.front() : first_marked->name;
  }
  manifest.members = std::move(names);
  return placement;
}

}  // namespace

Result<Placement> place_stores(World& world, const std::vector<GivenStore>& stores,
                               const std::string& data_dir) {
  Placement placement{.data_dir = data_dir};
  if (data_dir.empty()) {
    GODWIT_TRY(placement.data_dir, find_data_dir(world, stores));
  }
  GODWIT_TRY(placement.manifest, load_manifest(world.disk(), placement.data_dir));
  // A new service continues the group that a library or another config has left in its first store.
  if (placement.manifest.members.empty() && stores.front().is_marked())
    placement.manifest.group = stores.front().group;
  return add_stores(std::move(placement), stores);
}

Result<Placement> place_recovered_stores(World& world, const std::vector<GivenStore>& stores,
                                         const std::string& data_dir) {
  Placement placement{.data_dir = data_dir, .manifest = {.group = stores.front().group}};
  if (data_dir.empty()) {
    GODWIT_TRY(const std::string folder, state_folder(world));
    const std::string base = default_data_dir(folder, stores.front().spec);
    placement.data_dir = base;
    for (int n = 2; world.disk().stat(placement.data_dir); ++n) {
      placement.data_dir = fmt::format("{}-{}", base, n);
    }
  }
  return add_stores(std::move(placement), stores);
}

Result<void> save_manifest(World& world, const Placement& placement) {
  const Manifest& manifest = placement.manifest;
  toml::table urls;
  for (const auto& [name, url] : manifest.urls) urls.insert(name, url);
  toml::table detection;
  for (const auto& [name, methods] : manifest.detect_changes) detection.insert(name, methods);
  toml::array members;
  for (const std::string& name : manifest.members) members.push_back(name);
  std::ostringstream text;
  text << "# The stores that this directory has served. Written by godwit; do not edit.\n"
       << toml::table{{"group", manifest.group},
                      {"primary", manifest.primary},
                      {"members", members},
                      {"detect_changes", detection},
                      {"urls", urls}}
       << "\n";
  GODWIT_CHECK(replace_file(world.disk(), manifest_path(placement.data_dir), as_bytes(text.str()),
                            Access::owner_only));
  return {};
}

}  // namespace godwit::config
