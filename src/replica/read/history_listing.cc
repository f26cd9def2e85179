#include "replica/read/history_listing.h"

#include <map>
#include <set>
#include <string>
#include <utility>

#include "replica/format/envelope.h"
#include "replica/read/catalog_listing.h"
#include "replica/write/history.h"

namespace godwit::replica {
namespace {

std::string_view key_in(std::string_view name) { return name.substr(0, name.find('\0')); }

/// Returns true if readers skip `older`, given the key's `latest` entry. See versioned_write.h.
bool is_leftover(const Label& older, const Label& latest) {
  if (older.id > latest.id) return older.is_marker;
  return older.id < latest.id && older.is_null && latest.is_null;
}

/// Merges current and older versions by catalog::history_name. Runs on the catalog's threads.
struct HistoryPage {
  const ListOptions& range;
  std::map<std::string, ListEntry> entries = {};
  std::map<std::string, catalog::Version> unlabelled = {};  ///< by the name of their entry
  std::size_t visited = 0;                                  ///< entries of the current walk

  kv::WalkStep add(std::string_view name, const catalog::Entry& row,
                   const catalog::Version& version, const Label& label) {
    const std::string folder(common_prefix(range, name));
    if (!folder.empty()) name = folder;
    if (name > range.start_after) {
      ListEntry entry{.key = std::string(kHistoryKeys).append(name), .is_prefix = !folder.empty()};
      if (folder.empty()) {
        entry.size = row.stored.size;
        entry.etag = row.stored.etag;
        set_listed_attributes(entry, version);
        entry.label = label.to_text();
        if (version.label().empty()) unlabelled.emplace(name, version);
      }
      entries.try_emplace(std::string(name), std::move(entry));
      if (++visited >= range.page_size) return {.stops = true};
    }
    return folder.empty() ? kv::WalkStep() : kv::WalkStep::past_folder(folder);
  }

  /// Updates the entries of imported current versions. Runs on the engine's executor.
  Task<void> add_imported_labels(const Context& context, ReplicaCore& core) {
    for (auto& [name, version] : unlabelled) {
      const std::string key(key_in(name));
      GODWIT_CO_CHECK(co_await add_imported_label(context, core, key, version));
      if (version.label().empty()) continue;
      Label label = Label::of(version);
      label.is_latest = true;
      ListEntry& entry = entries.at(name);
      entry.modified = label.modified();
      entry.label = label.to_text();
    }
    co_return Result<void>();
  }
};

/// Turns a `history_search` into a listing of its key, and returns the ID. Otherwise returns
/// nullopt.
std::optional<std::string> take_searched_id(ListOptions& range) {
  const std::size_t separator = range.prefix.find(kBeforeSearchedId);
  if (separator == std::string::npos) return std::nullopt;
  std::string id = range.prefix.substr(separator + kBeforeSearchedId.size());
  range.prefix.resize(separator + 1);
  return id;
}

/// Visits the newest older version of `key`, which decides how the others appear, and the versions
/// that may have the name `id`.
Task<void> search_history(const Context& context, const ReplicaCore& core, const std::string& key,
                          const std::string& id, const catalog::Catalog::EntryVisitor& visit) {
  std::set<std::string, std::less<>> wanted;
  if (is_version_id(id)) {
    wanted.insert(catalog::history_name(key, id));
  } else if (!id.empty()) {
    const catalog::Catalog::EntryVisitor want = [&](std::string_view, catalog::Entry& row) {
      wanted.insert(catalog::history_name(key, version_id(*labelled(row.record))));
      return kv::WalkStep();
    };
    const std::string aliases = catalog::alias_prefix(key, id);
    GODWIT_CO_CHECK(co_await core.catalog.walk_history(context, aliases, aliases, want));
  }
  const catalog::Catalog::EntryVisitor visit_wanted = [&](std::string_view name,
                                                          catalog::Entry& row) {
    const auto next = wanted.upper_bound(name);
    if (visit(name, row).stops || next == wanted.end()) return kv::WalkStep{.stops = true};
    return kv::WalkStep{.skip_to = *next};
  };
  const std::string all = catalog::history_name(key, "");
  co_return co_await core.catalog.walk_history(context, all, all, visit_wanted);
}

}  // namespace

Task<std::vector<ListEntry>> list_history(const Context& context, ReplicaCore& core,
                                          ListOptions range) {
  range.prefix.erase(0, kHistoryKeys.size());
  range.start_after.erase(0, kHistoryKeys.size());
  const std::optional<std::string> searched = take_searched_id(range);
  HistoryPage page{range};
  const std::string first_key(key_in(range.start_after));
  std::map<std::string, Label, std::less<>> latest;  // by key
  // Read the current versions first. A version that is replaced meanwhile is then in the history.
  const catalog::Catalog::EntryVisitor add_current = [&](std::string_view key,
                                                         catalog::Entry& row) {
    if (!kind_of(key).is_user_data) return kv::WalkStep{.skip_to = std::string(kOwnKeys) + '\xff'};
    if (range.prefix.contains('\0') && key != key_in(range.prefix)) {
      return kv::WalkStep{.stops = true};
    }
    const auto version = core.winner(row.record.versions);
    if (!version || (row.stored.is_removed() && core.is_source())) return kv::WalkStep();
    Label label = Label::of(*version);
    latest.emplace(key,
                   Label{.id = label.id, .is_null = label.is_null && !version->label().empty()});
    label.is_latest = true;
    const std::string name = catalog::history_name(key, label.id);
    return name.starts_with(range.prefix) ? page.add(name, row, *version, label) : kv::WalkStep();
  };
  const std::string key_prefix(key_in(range.prefix));
  GODWIT_CO_CHECK(co_await core.catalog.walk(context, key_prefix, first_key, add_current));
  GODWIT_CO_CHECK(co_await page.add_imported_labels(context, core));
  page.visited = 0;
  // The key in which the page starts has had its latest entry.
  latest.try_emplace(first_key, Label{.id = "~"});
  const catalog::Catalog::EntryVisitor add_older = [&](std::string_view name, catalog::Entry& row) {
    const catalog::Version& version = *labelled(row.record);
    Label label = Label::of(version);
    label.is_latest =
        label.is_marker && latest.try_emplace(std::string(key_in(name)), label).second;
    const auto top = latest.find(key_in(name));
    if (top != latest.end() && is_leftover(label, top->second)) return kv::WalkStep();
    return page.add(name, row, version, label);
  };
  auto walking =
      searched ? search_history(context, core, key_prefix, *searched, add_older)
               : core.catalog.walk_history(context, range.prefix, range.start_after, add_older);
  GODWIT_CO_CHECK(co_await std::move(walking));
  std::vector<ListEntry> entries;
  for (auto& [name, entry] : page.entries) {
    if (entries.size() < range.page_size) entries.push_back(std::move(entry));
  }
  co_return entries;
}

}  // namespace godwit::replica
