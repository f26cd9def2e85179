#include "replica/copy/recent_bodies.h"

#include "replica/format/version_key.h"
#include "replica/format/versioning.h"
#include "store/etag.h"
#include "store/objects.h"

namespace godwit::replica {
namespace {

/// Returns true if the stamp in `metadata` is that of the version `name`.
bool is_stamped_as(const Metadata& metadata, const VersionName& name) {
  if (const auto label = metadata.user.find(kLabelMetadata); label != metadata.user.end())
    return Label::parse(label->second).id == name.id;
  const auto text = metadata.user.find(kVersionMetadata);
  if (text == metadata.user.end()) return false;
  const auto version = Version::parse(text->second);
  return version && version->time == name.written;
}

}  // namespace

void RecentBodies::add(const std::string& key, catalog::Dot write, KeptObject kept,
                       std::string etag, MonoTime now) {
  const bool awaits_completion = kind_of(key).has_draft && !kept.spools.empty();
  if (!awaits_completion) order_.emplace_back(key, write);
  objects_[{key, write}] = {std::move(kept), std::move(etag), now + KeptBodies::kSpooledLifetime};
}

Task<GetResult> RecentBodies::get(const Context& context, const std::string& key,
                                  std::optional<catalog::Dot> write,
                                  const GetOptions& options) const {
  const Entry* entry = find(key, write);
  ObjectInfo info;
  if (entry != nullptr) {
    info = entry->kept.describe(key, entry->etag);
  } else if (write && kind_of(key).is_in_history && find_by_etag(key, std::nullopt) != nullptr) {
    // An older version has its own write ID and metadata, but the body of a former current object.
    GODWIT_CO_TRY(info, co_await store_.head(context, key));
    entry = find_by_etag(key, info.etag);
  }
  if (entry == nullptr || (!options.if_match.empty() && options.if_match != entry->etag))
    co_return co_await store_.get(context, key, options);
  GODWIT_CO_TRY(const ByteRange range, resolve_range(options, entry->kept.size()));
  co_return GetResult{.info = std::move(info), .body = entry->kept.open(range)};
}

Task<ObjectInfo> RecentBodies::head(const Context& context, const std::string& key,
                                    std::optional<catalog::Dot> write) const {
  const Entry* const entry = find(key, write);
  if (entry == nullptr) co_return co_await store_.head(context, key);
  ObjectInfo info = entry->kept.describe(key, entry->etag);
  if (const auto etag = ContentEtag::parse(info.etag); etag && etag->parts > 1) {
    // Only the store knows the size of its parts, which the copy would otherwise have to guess.
    GODWIT_CO_TRY(const auto stored, co_await head_if_exists(context, store_, key));
    if (stored && stored->etag == info.etag) info.part_size = stored->part_size;
  }
  co_return info;
}

const KeptObject* RecentBodies::find_part(const std::string& key) const {
  const Entry* const entry = find_by_etag(key, std::nullopt);
  return entry == nullptr ? nullptr : &entry->kept;
}

void RecentBodies::release(const std::function<bool(catalog::Dot)>& is_needed) {
  for (; !order_.empty(); order_.pop_front()) {
    if (objects_.contains(order_.front()) && is_needed(order_.front().second)) break;
    objects_.erase(order_.front());
  }
}

void RecentBodies::forget(const std::string& key) {
  objects_.erase(objects_.lower_bound({key, {}}), objects_.lower_bound({key + '\0', {}}));
}

void RecentBodies::expire(MonoTime now) {
  std::erase_if(objects_, [now](const auto& entry) { return entry.second.expires <= now; });
  std::erase_if(order_, [this](const Name& name) { return !objects_.contains(name); });
}

const RecentBodies::Entry* RecentBodies::find(const std::string& key,
                                              std::optional<catalog::Dot> write) const {
  const auto found = write ? objects_.find({key, *write}) : objects_.end();
  return found != objects_.end() && found->second.kept.is_readable() ? &found->second : nullptr;
}

/// Returns a readable object of `key` that has `etag`, or any ETag for nullopt. For the key of an
/// older version, returns the object that was written as that version.
const RecentBodies::Entry* RecentBodies::find_by_etag(const std::string& key,
                                                      std::optional<std::string_view> etag) const {
  const std::optional<VersionName> older = parse_version_key(key);
  const std::string& name = older ? older->key : key;
  for (auto each = objects_.lower_bound({name, {}});
       each != objects_.end() && each->first.first == name; ++each) {
    const Entry& entry = each->second;
    // An ETag cannot identify the version, because MD5s can collide.
    if (older && !is_stamped_as(entry.kept.object->metadata, *older)) continue;
    if ((!etag || entry.etag == *etag) && entry.kept.is_readable()) return &entry;
  }
  return nullptr;
}

}  // namespace godwit::replica
