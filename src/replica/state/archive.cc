#include "replica/state/archive.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/integer.h"
#include "base/text.h"
#include "replica/format/stamp.h"
#include "replica/format/stored_attributes.h"
#include "store/objects.h"

namespace godwit::replica {
namespace {

constexpr std::string_view kResolved = "-resolved";
constexpr std::string_view kDamaged = "-damaged-resolved";
constexpr std::string_view kUnacknowledged = "-failed-resolved";
constexpr std::string_view kSpare = "-spare-resolved";
/// The names of SetAside::Kind.
constexpr std::array<std::string_view, 5> kSetAsideKinds{"put", "manual", "superseded", "delete",
                                                         "change"};
/// The user metadata key that holds the full key of an entry whose name was truncated.
constexpr const char* kKeyMetadata = "godwit-key";

std::string entry_key(const std::string& name) { return std::string(kArchiveKeys) + name; }

bool is_truncated(const std::string& key) {
  constexpr std::size_t kMaxPrefixLength = 80;  // of the folder, the write ID and the suffix
  return kMaxPrefixLength + key.size() > kLongestKey;
}

std::string truncated_key(std::string key) {
  std::size_t length = std::min(key.size(), kLongestKey);
  // Do not end in the middle of a UTF-8 character.
  while ((static_cast<unsigned char>(key[length]) & 0xC0U) == 0x80U) --length;
  key.resize(length);
  return key;
}

Task<ObjectInfo> find_entry(const Context& context, Store& store, const std::string& name) {
  const std::string store_key = entry_key(name);
  GODWIT_CO_TRY(auto object, co_await head_if_exists(context, store, store_key));
  if (object) co_return *std::move(object);
  co_return fail(Code::not_found, fmt::format("the archive has no entry '{}'", name));
}

Archived describe(const ObjectInfo& object) {
  Archived entry{.name = object.key.substr(kArchiveKeys.size()),
                 .key = original_key(object, kArchiveKeys),
                 .size = object.size,
                 .kept_since = object.modified};
  const auto version = object.metadata.user.find(kVersionMetadata);
  if (version != object.metadata.user.end()) {
    entry.version = Version::parse(version->second).value_or(Version());
  }
  if (const auto write = parse_set_aside(entry.name))
    entry.version = {write->origin.epoch, write->origin.time, entry.version.region};
  return entry;
}

}  // namespace

std::string archive_key(const catalog::Dot& dot, const std::string& key) {
  return copy_key(kArchiveKeys, dot, key);
}

std::string resolved_key(const catalog::Dot& dot, const std::string& key) {
  return copy_key(kArchiveKeys, dot, key, kResolved);
}

bool is_resolved(std::string_view name) {
  return name.substr(0, name.find('/')).ends_with(kResolved);
}

std::string damaged_key(const catalog::Dot& dot, const std::string& key) {
  return copy_key(kArchiveKeys, dot, key, kDamaged);
}

bool is_damaged(std::string_view name) {
  return name.substr(0, name.find('/')).ends_with(kDamaged);
}

std::string unacknowledged_key(const catalog::Dot& dot, const std::string& key) {
  return copy_key(kArchiveKeys, dot, key, kUnacknowledged);
}

bool is_unacknowledged(std::string_view name) {
  return name.substr(0, name.find('/')).ends_with(kUnacknowledged);
}

std::string copy_key(std::string_view folder, const catalog::Dot& dot, const std::string& key,
                     std::string_view suffix) {
  return truncated_key(fmt::format("{}{}.{}{}/{}", folder, dot.replica, dot.counter, suffix, key));
}

std::string spare_key(const catalog::Dot& dot, const std::string& key) {
  return copy_key(kArchiveKeys, dot, key, kSpare);
}

std::string set_aside_key(const SetAside& write) {
  return truncated_key(fmt::format("{}{}{:08x}.{:016x}.{}/{}", kArchiveKeys, kSetAsideNames,
                                   write.origin.epoch, write.origin.time.value,
                                   kSetAsideKinds.at(std::to_underlying(write.kind)), write.key));
}

std::optional<SetAside> parse_set_aside(std::string_view name) {
  if (!name.starts_with(kSetAsideNames)) return std::nullopt;
  name.remove_prefix(kSetAsideNames.size());
  const auto epoch = parse_integer<std::uint32_t>(take_until(name, '.'), 16);
  const auto time = parse_integer<std::uint64_t>(take_until(name, '.'), 16);
  const auto* const kind = std::ranges::find(kSetAsideKinds, take_until(name, '/'));
  if (!epoch || !time || kind == kSetAsideKinds.end()) return std::nullopt;
  return SetAside{{*epoch, {*time}},
                  static_cast<SetAside::Kind>(kind - kSetAsideKinds.begin()),
                  std::string(name)};
}

void prepare_archive_copy(const std::string& key, PutOptions& copy) {
  copy.modified.reset();  // so that listings show when the entry was archived
  if (is_truncated(key)) copy.metadata.user[kKeyMetadata] = key;
}

std::string original_key(const ObjectInfo& copy, std::string_view folder) {
  const auto full_key = copy.metadata.user.find(kKeyMetadata);
  if (full_key != copy.metadata.user.end()) return full_key->second;
  return copy.key.substr(copy.key.find('/', folder.size()) + 1);
}

Task<std::vector<Archived>> list_archive(const Context& context, Store& store,
                                         const std::string& start_after, std::size_t limit) {
  const std::string after = start_after.empty() ? "" : entry_key(start_after);
  const auto listing = store.list({.prefix = std::string(kArchiveKeys), .start_after = after});
  std::vector<Archived> found;
  while (true) {
    GODWIT_CO_TRY(const auto page, co_await listing->next(context));
    if (page.empty()) co_return found;
    for (const ListEntry& entry : page) {
      if (found.size() >= limit) co_return found;
      const std::string name = entry.key.substr(kArchiveKeys.size());
      if (name.substr(0, name.find('/')).ends_with(kSpare)) continue;
      if (const auto write = parse_set_aside(name); write && !is_truncated(write->key)) {
        found.push_back(
            describe({.key = entry.key, .size = entry.size, .modified = entry.modified}));
        continue;
      }
      GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, store, entry.key));
      if (object) found.push_back(describe(*object));
    }
  }
}

Task<std::vector<std::string>> archived_names(const Context& context, Store& store) {
  constexpr std::size_t kMaxNames = 1000;
  auto listing = store.list({.prefix = std::string(kArchiveKeys)});
  std::vector<std::string> names;
  std::size_t set_aside = 0;
  while (true) {
    GODWIT_CO_TRY(const auto page, co_await listing->next(context));
    if (page.empty()) co_return names;
    for (const ListEntry& entry : page) {
      std::string name = entry.key.substr(kArchiveKeys.size());
      if (is_resolved(name)) continue;
      if (name.starts_with(kSetAsideNames)) ++set_aside;
      names.push_back(std::move(name));
      if (set_aside == kMaxNames) co_return names;
      if (set_aside == 0 && names.size() == kMaxNames) {
        listing = store.list({.prefix = entry_key(std::string(kSetAsideNames))});
        break;
      }
    }
  }
}

Task<std::optional<ArchivedLoser>> find_loser(const Context& context, Store& store,
                                              const std::string& name) {
  std::string_view rest = name;
  const auto replica = parse_integer<catalog::ReplicaId>(take_until(rest, '.'));
  const auto counter = parse_integer<std::uint64_t>(take_until(rest, '/'));
  if (!replica || !counter) co_return std::nullopt;
  ArchivedLoser loser{{*replica, *counter}, std::string(rest)};
  if (!is_truncated(loser.key)) co_return loser;
  const std::string store_key = entry_key(name);
  GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, store, store_key));
  if (!object) co_return std::nullopt;
  loser.key = original_key(*object, kArchiveKeys);
  co_return loser;
}

Task<ReadResult> open_archived(const Context& context, Store& store, const std::string& name) {
  GODWIT_CO_TRY(const ObjectInfo object, co_await find_entry(context, store, name));
  const GetOptions whole;
  GODWIT_CO_TRY(GetResult got, co_await store.get(context, object.key, whole));
  if (!is_damaged(name))
    transfer::verify_whole(context.world(), got, {checksums_in(store, got.info)});
  got.info.key = original_key(object, kArchiveKeys);
  catalog::Content content;
  restore_attributes(object, content);
  got.info.attributes = std::move(content.attributes);
  got.info.label = got.info.metadata.user[kLabelMetadata];
  got.info.metadata = without_stamp(std::move(got.info.metadata));
  got.info.metadata.user.erase(kKeyMetadata);
  co_return ReadResult{std::move(got), describe(object).version};
}

Task<void> drop_archived(const Context& context, Store& store, const std::string& name) {
  GODWIT_CO_TRY(const ObjectInfo object, co_await find_entry(context, store, name));
  co_return co_await remove_one(context, store, object.key);
}

Task<void> drop_archived_before(const Context& context, Store& store, WallTime oldest,
                                ConflictPolicy policy, IsNeeded is_needed) {
  const auto listing = store.list({.prefix = std::string(kArchiveKeys)});
  while (true) {
    GODWIT_CO_TRY(const auto page, co_await listing->next(context));
    if (page.empty()) co_return Result<void>();
    for (const ListEntry& entry : page) {
      const std::string name = entry.key.substr(kArchiveKeys.size());
      const bool awaits_review = name.starts_with(kSetAsideNames) ||
                                 (policy == ConflictPolicy::manual && !is_resolved(name));
      if (entry.modified >= oldest || awaits_review) continue;
      if (is_needed) {
        GODWIT_CO_TRY(const bool must_stay, co_await is_needed(name));
        if (must_stay) continue;
      }
      GODWIT_CO_CHECK(co_await remove_one(context, store, entry.key));
    }
  }
}

}  // namespace godwit::replica
