#include "replica/archive.h"

#include <utility>

namespace godwit::replica {
namespace {

constexpr std::string_view kFolder = ".godwit/conflicts/";
constexpr std::string_view kResolved = "-resolved";
/// The user metadata key that holds the full key of an entry whose name was truncated.
constexpr const char* kKeyMetadata = "godwit-key";

std::string place_of_name(const std::string& name) { return std::string(kFolder) + name; }

bool is_cut(const std::string& key) {
  constexpr std::size_t kMaxDotLength = 50;
  return kFolder.size() + kMaxDotLength + key.size() > kLongestKey;
}

std::string key_of(const ObjectInfo& kept) {
  const auto whole = kept.metadata.user.find(kKeyMetadata);
  if (whole != kept.metadata.user.end()) return whole->second;
  return kept.key.substr(kept.key.find('/', kFolder.size()) + 1);
}

Task<ObjectInfo> find(const Context& context, Store& store, const std::string& name) {
  const std::string place = place_of_name(name);
  GODWIT_CO_TRY(auto kept, co_await look(context, store, place));
  if (kept) co_return *std::move(kept);
  co_return fail(Code::not_found, "the archive has no entry '" + name + "'");
}

Archived shown(const ObjectInfo& kept) {
  Archived object{.name = kept.key.substr(kFolder.size()),
                  .key = key_of(kept),
                  .size = kept.size,
                  .kept_since = kept.modified};
  const auto version = kept.metadata.user.find(kVersionMetadata);
  if (version != kept.metadata.user.end()) {
    object.version = Version::parse(version->second).value_or(Version());
  }
  return object;
}

std::string place_of(const catalog::Dot& dot, std::string_view mark, const std::string& key) {
  const std::string folder = std::to_string(dot.replica) + "." + std::to_string(dot.counter);
  std::string place = place_of_name(folder + std::string(mark) + "/" + key);
  if (place.size() <= kLongestKey) return place;
  place.resize(kLongestKey);
  // Do not end in the middle of a UTF-8 character.
  while ((static_cast<unsigned char>(place.back()) & 0x80U) != 0) place.pop_back();
  return place;
}

}  // namespace

std::string archive_key(const catalog::Dot& dot, const std::string& key) {
  return place_of(dot, "", key);
}

std::string resolved_key(const catalog::Dot& dot, const std::string& key) {
  return place_of(dot, kResolved, key);
}

bool is_resolved(std::string_view name) {
  return name.substr(0, name.find('/')).ends_with(kResolved);
}

void note_key(const std::string& key, PutOptions& copy) {
  copy.modified.reset();  // so that listings show when the entry was archived
  if (is_cut(key)) copy.metadata.user[kKeyMetadata] = key;
}

Task<std::vector<Archived>> list_archive(const Context& context, Store& store,
                                         const std::string& start_after, std::size_t most) {
  const std::string after = start_after.empty() ? "" : place_of_name(start_after);
  const auto listing = store.list({.prefix = std::string(kFolder), .start_after = after});
  std::vector<Archived> found;
  while (true) {
    GODWIT_CO_TRY(const auto page, co_await listing->next(context));
    if (page.empty()) co_return found;
    for (const ListEntry& entry : page) {
      if (found.size() >= most) co_return found;
      GODWIT_CO_TRY(const auto kept, co_await look(context, store, entry.key));
      if (kept) found.push_back(shown(*kept));
    }
  }
}

Task<std::vector<std::string>> archived_names(const Context& context, Store& store) {
  const auto listing = store.list({.prefix = std::string(kFolder)});
  GODWIT_CO_TRY(const auto page, co_await listing->next(context));
  std::vector<std::string> names;
  for (const ListEntry& entry : page) names.push_back(entry.key.substr(kFolder.size()));
  std::erase_if(names, is_resolved);
  co_return names;
}

Task<std::string> archived_key(const Context& context, Store& store, const std::string& name) {
  GODWIT_CO_TRY(const ObjectInfo kept, co_await find(context, store, name));
  co_return key_of(kept);
}

Task<Written> restore_archived(const Context& context, Store& store, Replica& writer,
                               const std::string& name, const catalog::Clock& replaced) {
  GODWIT_CO_TRY(const ObjectInfo kept, co_await find(context, store, name));
  const GetOptions options{.range = {}, .if_match = {}};
  GODWIT_CO_TRY(const GetResult got, co_await store.get(context, kept.key, options));
  const transfer::Incoming incoming{.body = got.body.get(), .size = got.info.size};
  GODWIT_CO_TRY(transfer::BegunBody body, co_await transfer::begin_body(incoming));
  PutRequest request{
      .body = body, .metadata = got.info.metadata, .replaced = replaced, .keeps_replaced = true};
  request.metadata.user.erase(kKeyMetadata);
  const std::string key = key_of(kept);
  GODWIT_CO_TRY(Written written, co_await writer.put(context, key, request));
  GODWIT_CO_CHECK(co_await remove_one(context, store, kept.key));
  co_return written;
}

Task<void> drop_archived(const Context& context, Store& store, const std::string& name) {
  GODWIT_CO_TRY(const ObjectInfo kept, co_await find(context, store, name));
  co_return co_await remove_one(context, store, kept.key);
}

Task<void> drop_archived_before(const Context& context, Store& store, WallTime oldest,
                                ConflictPolicy policy) {
  const auto listing = store.list({.prefix = std::string(kFolder)});
  while (true) {
    GODWIT_CO_TRY(const auto page, co_await listing->next(context));
    if (page.empty()) co_return Result<void>();
    for (const ListEntry& entry : page) {
      const bool waits =
          policy == ConflictPolicy::manual && !is_resolved(entry.key.substr(kFolder.size()));
      if (entry.modified < oldest && !waits)
        GODWIT_CO_CHECK(co_await remove_one(context, store, entry.key));
    }
  }
}

}  // namespace godwit::replica
