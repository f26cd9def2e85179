#include "config/roster.h"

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

std::string roster_path(const std::string& data_dir) { return data_dir + "/stores.toml"; }

/// Returns the roster in `data_dir`, which is empty if the file does not exist.
Result<Roster> load_roster(Disk& disk, const std::string& data_dir) {
  const std::string path = roster_path(data_dir);
  GODWIT_TRY(const auto text, read_file_if_there(disk, path, kMiB));
  Roster roster;
  if (!text) return roster;
  try {
    const toml::table file = toml::parse(*text);
    roster.group = file["group"].value_or(roster.group);
    roster.primary = file["primary"].value_or("");
    if (const toml::array* const members = file["members"].as_array()) {
      for (const toml::node& name : *members) roster.members.emplace_back(name.value_or(""));
    }
    if (const toml::table* const urls = file["urls"].as_table()) {
      for (const auto& [name, url] : *urls) roster.urls.emplace(name.str(), url.value_or(""));
    }
    return roster;
  } catch (const toml::parse_error& error) {
    return fail(Error(Code::corrupted, fmt::format("{}: {}", path, error.description()))
                    .with_hint("mount all disks, then delete the file"));
  }
}

/// Returns the name under which the roster lists the store's URL, or "".
std::string listed_name(const Roster& roster, const GivenStore& store) {
  const std::string url = store.spec.to_url();
  for (const auto& [name, listed] : roster.urls) {
    if (listed == url) return name;
  }
  return "";
}

/// Returns true if the roster lists the store's URL, and the store's marker, if any, agrees.
bool is_listed(const Roster& roster, const GivenStore& store) {
  const std::string name = listed_name(roster, store);
  if (!store.is_marked()) return !name.empty();
  // Disks can swap their mount points, so the marker may have any of the roster's names.
  return !name.empty() && store.group == roster.group && roster.urls.contains(store.name);
}

/// Names a store after its directory, bucket or service.
std::string name_for(const StoreSpec& spec, const Roster& taken) {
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

/// Returns the readable rosters below `folder`, the most recently saved first.
std::vector<Placement> rosters_in(Disk& disk, const std::string& folder) {
  std::multimap<WallTime, Placement, std::greater<>> by_time;
  for (const DirectoryEntry& entry : disk.list(folder).value_or(std::vector<DirectoryEntry>())) {
    const std::string data_dir = folder + "/" + entry.name;
    const Result<FileStat> file = disk.stat(roster_path(data_dir));
    const Result<Roster> roster = load_roster(disk, data_dir);
    if (file && roster) by_time.emplace(file->modified, Placement{data_dir, *roster});
  }
  std::vector<Placement> rosters;
  for (auto& [time, placement] : by_time) rosters.push_back(std::move(placement));
  return rosters;
}

Result<std::string> find_data_dir(World& world, const std::vector<GivenStore>& stores) {
  GODWIT_TRY(const std::string folder, state_folder(world));
  const std::vector<Placement> rosters = rosters_in(world.disk(), folder);
  const auto home_of = [&rosters](const GivenStore& store) {
    const auto found = std::ranges::find_if(
        rosters, [&store](const Placement& each) { return is_listed(each.roster, store); });
    return found == rosters.end() ? "" : found->data_dir;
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

/// Names the stores, and adds them to the roster.
Result<Placement> add_stores(Placement placement, const std::vector<GivenStore>& stores) {
  Roster& roster = placement.roster;
  GODWIT_TRY(std::vector<std::string> names, marked_names(stores, roster.group));
  for (const std::string& name : names) {
    if (!name.empty()) roster.urls.try_emplace(name);
  }
  const auto first_marked = std::ranges::find_if(stores, &GivenStore::is_marked);
  for (std::size_t i = 0; i < stores.size(); ++i) {
    if (stores[i].is_marked()) continue;
    const std::string listed = listed_name(roster, stores[i]);
    const bool keeps_name =
        std::ranges::count(roster.members, listed) > 0 && std::ranges::count(names, listed) == 0;
    names[i] = keeps_name ? listed : name_for(stores[i].spec, roster);
    roster.urls.try_emplace(names[i]);
  }
  for (const GivenStore& store : stores) {
    const std::string listed = listed_name(roster, store);
    if (!listed.empty()) roster.urls[listed].clear();
  }
  for (std::size_t i = 0; i < stores.size(); ++i) roster.urls[names[i]] = stores[i].spec.to_url();
  if (std::ranges::count(names, roster.primary) == 0) {
    roster.primary = first_marked == stores.end() ? names.front() : first_marked->name;
  }
  roster.members = std::move(names);
  return placement;
}

}  // namespace

Result<Placement> place_stores(World& world, const std::vector<GivenStore>& stores,
                               const std::string& data_dir) {
  Placement placement{.data_dir = data_dir};
  if (data_dir.empty()) {
    GODWIT_TRY(placement.data_dir, find_data_dir(world, stores));
  }
  GODWIT_TRY(placement.roster, load_roster(world.disk(), placement.data_dir));
  return add_stores(std::move(placement), stores);
}

Result<Placement> place_recovered_stores(World& world, const std::vector<GivenStore>& stores,
                                         const std::string& data_dir) {
  Placement placement{.data_dir = data_dir, .roster = {.group = stores.front().group}};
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

Result<void> save_roster(World& world, const Placement& placement) {
  const Roster& roster = placement.roster;
  toml::table urls;
  for (const auto& [name, url] : roster.urls) urls.insert(name, url);
  toml::array members;
  for (const std::string& name : roster.members) members.push_back(name);
  std::ostringstream text;
  text << "# The stores that this directory has served. Written by godwit; do not edit.\n"
       << toml::table{{"group", roster.group},
                      {"primary", roster.primary},
                      {"members", members},
                      {"urls", urls}}
       << "\n";
  GODWIT_CHECK(replace_file(world.disk(), roster_path(placement.data_dir), as_bytes(text.str()),
                            Access::owner_only));
  return {};
}

}  // namespace godwit::config
