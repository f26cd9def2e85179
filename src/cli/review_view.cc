#include "cli/review_view.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "base/bytes.h"
#include "cli/common/exit_code.h"
#include "cli/common/json_fields.h"
#include "cli/output.h"

namespace godwit::cli {
namespace {

constexpr const char* kDeadLetterRemedy =
    "use retry for a dead letter; if no store has its data, write or delete the key";

bool has_kind(const ServiceJson& item, ReviewKind kind) { return item["kind"] == to_string(kind); }

bool supports(const ServiceJson& item, ReviewAction action) {
  if (has_kind(item, ReviewKind::no_copy)) return false;
  if (action == ReviewAction::overwrite) return has_kind(item, ReviewKind::set_aside);
  return has_kind(item, ReviewKind::dead_letter) == (action == ReviewAction::retry);
}

const char* remedy_for(const ServiceJson& item) {
  if (has_kind(item, ReviewKind::no_copy)) return "fix the cause, then run `godwit jobs sync`";
  return has_kind(item, ReviewKind::dead_letter) ? kDeadLetterRemedy : "use restore or drop";
}

const char* actions_help(ReviewKind kind) {
  switch (kind) {
    case ReviewKind::conflict:
      return "conflict:     `review restore` makes this version current, `review drop` removes "
             "it\n";
    case ReviewKind::dead_letter: return "dead_letter:  fix the cause, then run `review retry`\n";
    case ReviewKind::no_copy: return "no_copy:      fix the cause, then run `godwit jobs sync`\n";
    case ReviewKind::set_aside:
      return "set_aside:    with `--prefix`, `review` lists the writes, `review restore` repeats "
             "them, `review drop` discards them\n";
    case ReviewKind::removal:
      return "removal:      `review restore` puts the object back, `review drop` removes it from "
             "all stores\n";
  }
  return "";
}

std::string reason_of(const ServiceJson& item) {
  const std::string region = text_of(item, "region");
  return text_of(item, "reason") + (region.empty() ? "" : "; written in " + region);
}

/// Rejects a selection that mixes kinds, for which `action` has different meanings,
/// or that would restore two versions of one key, where the last restore would win.
Result<void> check_choice(const ServiceJson& chosen, ReviewAction action) {
  std::map<std::string, std::string> losers;  // IDs of losing versions, by key
  for (const ServiceJson& item : chosen) {
    if (item["kind"] != chosen.front()["kind"]) {
      const std::string first = text_of(chosen.front(), "kind");
      const std::string other = text_of(item, "kind");
      return usage_error(fmt::format("the selection contains both {} and {} items", first, other),
                         fmt::format("add --kind {} or --kind {}", first, other));
    }
    if (action != ReviewAction::restore || !has_kind(item, ReviewKind::conflict)) continue;
    const auto [first, is_new] = losers.emplace(item.value("key", ""), item.value("id", ""));
    if (is_new) continue;
    return usage_error(fmt::format("several versions of '{}' lost a conflict", first->first),
                       fmt::format("select a version by ID, such as {} or {}", first->second,
                                   item.value("id", "")));
  }
  return {};
}

/// The set-aside writes below one prefix.
struct SetAsideFolder {
  std::uint64_t puts = 0;
  std::uint64_t deletes = 0;
  std::uint64_t superseded = 0;
  Bytes size = 0;
  std::string newest;

  void add(const ServiceJson& item) {
    ++(item["operation"] == "put" ? puts : deletes);
    if (item.value("superseded", false)) ++superseded;
    size += count_of(item, "size");
    newest = std::max(newest, text_of(item, "written"));
  }
};
using SetAsideFolders =
    std::map<std::pair<std::string, std::string>, SetAsideFolder>;  ///< by group and prefix

std::string set_aside_table(const SetAsideFolders& folders) {
  std::vector<std::vector<std::string>> rows = {
      {"GROUP", "SET ASIDE BELOW", "PUTS", "DELETES", "SUPERSEDED", "SIZE", "NEWEST"}};
  for (const auto& [place, sum] : folders) {
    rows.push_back({place.first, shell_quote_key(place.second), std::to_string(sum.puts),
                    std::to_string(sum.deletes), std::to_string(sum.superseded),
                    format_bytes(sum.size), sum.newest});
  }
  return table(rows);
}

}  // namespace

std::string review_view(const ServiceJson& items, const std::string& prefix) {
  if (items.empty() && !prefix.empty()) {
    return fmt::format(
        "No item matches the prefix '{}'. For S3 objects, a prefix starts with the bucket.\n",
        prefix);
  }
  if (items.empty()) return "Nothing needs review.\n";
  std::vector<std::vector<std::string>> rows = {
      {"GROUP", "KIND", "STORE", "SINCE", "SIZE", "ID", "REASON"}};
  SetAsideFolders folders;
  for (const ServiceJson& item : items) {
    const std::string key = item.value("key", "");
    const std::size_t slash = key.find('/', prefix.size());
    if (item.value("operation", "other") != "other" && slash != std::string::npos) {
      folders[{text_of(item, "group"), key.substr(0, slash + 1)}].add(item);
      continue;
    }
    rows.push_back({text_of(item, "group"), text_of(item, "kind"), text_of(item, "store"),
                    text_of(item, "since"), format_bytes(count_of(item, "size")),
                    shell_quote_key(item.value("id", "")), reason_of(item)});
  }
  std::string text = rows.size() > 1 ? table(rows) + "\n" : "";
  if (!folders.empty()) text += set_aside_table(folders) + "\n";
  for (const ReviewKind kind : {ReviewKind::conflict, ReviewKind::dead_letter, ReviewKind::removal,
                                ReviewKind::set_aside, ReviewKind::no_copy}) {
    const auto matches = [kind](const ServiceJson& item) { return has_kind(item, kind); };
    if (std::ranges::any_of(items, matches)) text += actions_help(kind);
  }
  return text;
}

Result<ServiceJson> choose_items(const ServiceJson& items, ReviewAction action,
                                 const std::vector<std::string>& names) {
  const std::string verb(to_string(action));
  const std::set<std::string> wanted(names.begin(), names.end());
  std::set<std::string> unmatched = wanted;
  ServiceJson chosen = ServiceJson::array();
  for (const ServiceJson& item : items) {
    const std::string id = item.value("id", "");
    const std::string key = item.value("key", "");
    if (wanted.contains(id) && !supports(item, action)) {
      return usage_error(fmt::format("'{}' does not apply to {}", verb, id), remedy_for(item));
    }
    const bool is_named = names.empty() || wanted.contains(id) || wanted.contains(key);
    if (!is_named || !supports(item, action)) continue;
    unmatched.erase(id);
    unmatched.erase(key);
    chosen.push_back(item);
  }
  if (!unmatched.empty()) {
    const bool is_dead_letter = std::ranges::any_of(items, [&](const ServiceJson& item) {
      return has_kind(item, ReviewKind::dead_letter) && item["key"] == *unmatched.begin();
    });
    return fail(
        Error(Code::not_found,
              fmt::format("there is nothing to {} at '{}'", verb, *unmatched.begin()))
            .with_hint(is_dead_letter ? kDeadLetterRemedy : "godwit review lists the items"));
  }
  GODWIT_CHECK(check_choice(chosen, action));
  return chosen;
}

std::string versions_view(const ServiceJson& versions) {
  std::vector<std::vector<std::string>> rows = {{"VERSION", "SIZE", "WRITTEN", "REPLACED"}};
  for (const ServiceJson& version : versions) {
    rows.push_back({text_of(version, "id"), format_bytes(count_of(version, "size")),
                    text_of(version, "written"),
                    version.contains("replaced") ? text_of(version, "replaced") : "(current)"});
  }
  const auto is_replaced = [](const ServiceJson& version) { return version.contains("replaced"); };
  const bool is_removed = !versions.empty() && std::ranges::all_of(versions, is_replaced);
  return table(rows) + (is_removed ? "The key was removed and has no current version.\n" : "");
}

void RestoreCounts::add(const ServiceJson& step) {
  if (step.contains("error")) {
    ++failed;
  } else if (step.contains("version")) {
    ++restored;
    bytes += count_of(step["version"], "size");
  } else {
    ++removed;
  }
}

std::string step_view(const ServiceJson& step, const RestoreCounts& counts) {
  const std::string action = text_of(step, "action");
  const std::string key = "  " + text_of(step, "key");
  if (step.contains("error"))
    return fmt::format("FAILED to {}{}: {}", action, key, text_of(step, "error"));
  std::string text = (counts.dry_run ? "would " + action : action + "d") + key;
  if (!step.contains("version")) return text;
  const ServiceJson& version = step["version"];
  return fmt::format("{}  ({}, written {})", text, format_bytes(count_of(version, "size")),
                     text_of(version, "written"));
}

std::string restore_view(const RestoreCounts& counts) {
  std::string text = fmt::format("{}{} ({})", counts.dry_run ? "would restore " : "restored ",
                                 counted(counts.restored, "object"), format_bytes(counts.bytes));
  if (!counts.at.empty()) text += " as of " + counts.at;
  if (counts.removed > 0)
    text += (counts.dry_run ? ", would remove " : ", removed ") + std::to_string(counts.removed);
  if (counts.failed > 0) text += fmt::format(", {} FAILED", counts.failed);
  return text;
}

}  // namespace godwit::cli
