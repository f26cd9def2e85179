#include "group/stored_names.h"

#include <algorithm>
#include <sstream>

#include "coordination/checked_text.h"
#include "group/group_options.h"
#include "world/disk.h"

namespace godwit::group {
namespace {

constexpr TextKind kNamesFile{.name = "godwit-names", .format = 1};

/// The markers of the stores that have responded, by configured name.
using FoundMarkers = std::map<std::string, std::optional<replica::MarkerContents>>;

std::string names_path(const GroupOptions& options) {
  return options.data_dir + "/names-" + options.group;
}

template <class Rename>
replica::MarkerNote with_names(replica::MarkerNote note, const Rename& rename) {
  note.state.primary = rename(note.state.primary);
  for (MemberState& member : note.state.members) member.name = rename(member.name);
  std::ranges::sort(note.state.members);
  for (const std::string& store : std::exchange(note.excluded, {}))
    note.excluded.insert(rename(store));
  return note;
}

/// Adds the marker of `store` to `found`. Cancels `settled` if the configured names are certain to
/// apply, so that a hung store does not delay the start.
asio::awaitable<void> find_marker(const Context& context, const GroupOptions& options,
                                  const ReplicaStore& store, FoundMarkers& found,
                                  CancelSource& settled) {
  const auto read = co_await replica::read_marker(context, *store.store);
  if (!read) co_return;  // the store's first health check reports the error
  const auto& marker = found[store.name] = *read;
  const bool is_own =
      marker && marker->names.group == options.group && marker->names.store == store.name;
  if (is_own || (!marker && store.name == options.configured_primary)) settled.cancel();
}

/// Gives the only unreachable store that `state` lacks the only name of `state` that no store has.
void name_by_elimination(const GroupState& state, const std::vector<ReplicaStore>& stores,
                         const FoundMarkers& found, StoredNames& names) {
  std::set<std::string> unused;
  for (const MemberState& member : state.members) unused.insert(member.name);
  std::vector<std::string> unnamed;
  for (const ReplicaStore& store : stores) {
    if (unused.erase(names.stored(store.name)) == 0 && !found.contains(store.name))
      unnamed.push_back(store.name);
  }
  if (unused.size() == 1 && unnamed.size() == 1) names.assign(unnamed.front(), *unused.begin());
}

StoredNames names_in(const FoundMarkers& found, const GroupOptions& options,
                     const std::vector<ReplicaStore>& stores) {
  StoredNames names;
  std::set<std::string> taken;
  GroupState newest;
  for (const auto& [store, marker] : found) {
    if (!marker) continue;
    if (names.group.empty()) names.group = marker->names.group;
    if (names.group != marker->names.group || !taken.insert(marker->names.store).second) return {};
    names.assign(store, marker->names.store);
    if (!marker->note) continue;
    const GroupState& state = marker->note->state;
    if (newest.epoch > 0 && state.created != newest.created) return {};
    if (state.epoch > newest.epoch) newest = state;
  }
  // Without the primary's marker, a target with a wrong URL must not pass for the whole group.
  const bool is_whole = found.contains(options.configured_primary) ||
                        (taken.size() == found.size() && newest.members.size() == stores.size());
  if (newest.epoch == 0 || !is_whole) return {};
  name_by_elimination(newest, stores, found, names);
  return names;
}

}  // namespace

std::string StoredNames::stored(const std::string& configured) const {
  const auto found = stores.find(configured);
  return found == stores.end() ? configured : found->second;
}

std::string StoredNames::configured(const std::string& stored) const {
  for (const auto& [name, inside] : stores) {
    if (inside == stored) return name;
  }
  return stored;
}

replica::MarkerNote StoredNames::stored(const replica::MarkerNote& note) const {
  return with_names(note, [this](const std::string& name) { return stored(name); });
}

replica::MarkerNote StoredNames::configured(const replica::MarkerNote& note) const {
  return with_names(note, [this](const std::string& name) { return configured(name); });
}

void StoredNames::assign(const std::string& configured_name, const std::string& stored_name) {
  stores.insert_or_assign(configured(stored_name), stored(configured_name));
  stores.insert_or_assign(configured_name, stored_name);
}

Task<StoredNames> load_names(World& world, const GroupOptions& options) {
  const std::string path = names_path(options);
  auto read = [&disk = world.disk(), path] { return read_file_if_there(disk, path, kMiB); };
  GODWIT_CO_TRY(const auto text, co_await run_blocking(world, std::move(read)));
  StoredNames names;
  if (!text) co_return names;
  Result<std::string_view> body = check_text(kNamesFile, *text);
  if (!body) co_return fail(std::move(body).error().with_context(path));
  std::istringstream words{std::string(*body)};
  words >> names.group;
  for (std::string configured, stored; words >> configured >> stored;)
    names.stores[configured] = stored;
  co_return names;
}

Task<StoredNames> recall_names(const Context& context, const GroupOptions& options,
                               const std::vector<ReplicaStore>& stores) {
  World& world = context.world();
  FoundMarkers found;
  CancelSource settled(context.cancel());
  const Context bounded =
      context.with_cancel(settled.token()).with_timeout(options.health_check_timeout);
  TaskGroup reads(world.executor());
  for (const ReplicaStore& store : stores)
    reads.spawn(find_marker(bounded, options, store, found, settled));
  co_await reads.join();
  const StoredNames names = names_in(found, options, stores);
  if (settled.token().cancelled() || names.group.empty())
    co_return co_await load_names(world, options);

  std::string body = names.group + "\n";
  for (const auto& [configured, stored] : names.stores) body += configured + " " + stored + "\n";
  auto save = [&disk = world.disk(), path = names_path(options),
               text = with_checksum(kNamesFile, body)]() -> Result<void> {
    GODWIT_CHECK(replace_file(disk, path, as_bytes(text), Access::owner_only));
    return {};
  };
  GODWIT_CO_CHECK(co_await run_blocking(world, std::move(save)));
  options.log->write(LogLevel::info, "continuing a group that another program has named",
                     {{"stored_name", names.group}});
  co_return names;
}

}  // namespace godwit::group
