#include "replica/decide/attributes.h"

#include <array>

#include "store/tiers.h"
#include "transfer/attributes.h"

namespace godwit::log {
namespace {

constexpr std::array<std::pair<const char*, std::string Metadata::*>, 7> kHeaders{
    {{"content-type", &Metadata::content_type},
     {"cache-control", &Metadata::cache_control},
     {"content-disposition", &Metadata::content_disposition},
     {"content-encoding", &Metadata::content_encoding},
     {"content-language", &Metadata::content_language},
     {"expires", &Metadata::expires},
     {"storage-class", &Metadata::storage_class}}};

}  // namespace

format::Attributes attributes_of(const Metadata& metadata) {
  format::Attributes attributes;
  for (const auto& [name, field] : kHeaders) {
    if (!(metadata.*field).empty()) (*attributes.mutable_headers())[name] = metadata.*field;
  }
  attributes.mutable_user_metadata()->insert(metadata.user.begin(), metadata.user.end());
  attributes.mutable_tags()->insert(metadata.tags.begin(), metadata.tags.end());
  return attributes;
}

Metadata metadata_of(const format::Attributes& attributes) {
  Metadata metadata{.user = {attributes.user_metadata().begin(), attributes.user_metadata().end()},
                    .tags = {attributes.tags().begin(), attributes.tags().end()}};
  for (const auto& [header, value] : attributes.headers()) {
    for (const auto& [name, field] : kHeaders) {
      if (header == name) metadata.*field = value;
    }
  }
  return metadata;
}

ObjectLock lock_of(const format::Attributes& attributes) {
  // A mode of a later release must not read as a weaker one.
  const auto mode = std::min<std::uint32_t>(attributes.lock_mode(),
                                            std::to_underlying(RetentionMode::compliance));
  const RetentionDate until{std::chrono::milliseconds(attributes.retain_until())};
  ObjectLock lock{{static_cast<RetentionMode>(mode), until}};
  if (attributes.has_legal_hold()) lock.legal_hold = attributes.legal_hold();
  return lock;
}

void set_lock(format::Attributes& attributes, const ObjectLock& lock) {
  attributes.set_lock_mode(std::to_underlying(lock.retention.mode));
  attributes.set_retain_until(lock.retention.until.time_since_epoch().count());
  if (lock.legal_hold) attributes.set_legal_hold(*lock.legal_hold);
}

replica::Label label_of(const format::Row& row) {
  const format::Attributes& attributes = row.attributes();
  return {.id = attributes.version_id(),
          .is_null = attributes.is_null(),
          .is_marker = attributes.is_delete_marker(),
          .lock = lock_of(attributes),
          .service_id = attributes.service_id(),
          .service_date = attributes.service_id().empty() ? WallTime() : modified_of(row)};
}

std::string public_label(const format::Row& row) {
  return row.attributes().is_versioned() ? label_of(row).to_text() : "";
}

std::string version_subkey(std::string_view id) { return replica::history_name("", id).substr(1); }

std::string class_of(const format::Row& row) {
  const auto& user = row.attributes().user_metadata();
  const auto label = user.find(kClassMetadata);
  return label == user.end() ? "" : label->second;
}

Metadata with_class_of(const format::Row& row, Metadata stored) {
  stored.storage_class.clear();
  if (std::string label = class_of(row); !label.empty())
    stored.user[kClassMetadata] = std::move(label);
  return stored;
}

Bytes size_of(const format::Row& row) {
  return row.has_body() ? row.body().size() : row.value().size();
}

WallTime modified_of(const format::Row& row) {
  return WallTime(Duration(row.attributes().modified()));
}

ObjectInfo info_of(const format::Row& row) {
  return {.key = row.key(),
          .size = size_of(row),
          .etag = row.attributes().etag(),
          .modified = modified_of(row),
          .metadata = metadata_of(row.attributes()),
          .label = public_label(row),
          .attributes = row.attributes().checksums()};
}

ListEntry list_entry_of(const format::Row& row) {
  ListEntry entry{.key = row.key(),
                  .size = size_of(row),
                  .etag = row.attributes().etag(),
                  .modified = modified_of(row),
                  .label = public_label(row),
                  .storage_class = class_of(row)};
  const auto& user = row.attributes().user_metadata();
  if (const auto envelope = user.find(transfer::kEnvelopeMetadata); envelope != user.end())
    entry.etag += transfer::kBeforeEnvelope + envelope->second;
  return entry;
}

}  // namespace godwit::log
