#include "objects/tags.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/utf8.h"
#include "group/interface/request_channel.h"
#include "objects/versions.h"
#include "replica/format/version_attributes.h"

namespace godwit::objects {
namespace {

using replica::Attribute;
using replica::AttributeRecord;

constexpr std::ptrdiff_t kMaxTagKeyLength = 128;
constexpr std::ptrdiff_t kMaxTagValueLength = 256;
constexpr const char* kTagChangesField = "tag_changes";

bool is_tag_text(std::string_view text, std::ptrdiff_t max_characters) {
  const auto starts_character = [](unsigned char byte) { return (byte & 0xC0U) != 0x80; };
  return is_utf8(text) && std::ranges::count_if(text, starts_character) <= max_characters;
}

std::string tag_record_key(const Object& object, HybridTime written) {
  return attribute_key(Attribute::tags, object.key, written);
}

/// Returns true if the version that the tag record `record_key` describes does not exist. The key
/// has a suffix if the record holds an ACL.
Task<bool> is_orphaned_tag_record(const Bucket& whole_group, const std::string& record_key) {
  GODWIT_CO_TRY(const auto value, co_await whole_group.read_record(record_key));
  if (!value) co_return false;
  GODWIT_CO_TRY(const AttributeRecord record, AttributeRecord::decode(*value));
  const Object object{whole_group, record.key, record.version_id};
  const auto describes = [&](HybridTime written) {
    return record_key.starts_with(tag_record_key(object, written));
  };
  // The history includes the versions that S3 clients do not see, and that a restore can bring
  // back.
  const Context context = whole_group.operation_context();
  GODWIT_CO_TRY(const auto history,
                co_await whole_group.group->local_view().versions_of(context, record.key));
  for (const ObjectVersion& version : history) {
    if (describes(replica::written_of(version.id))) co_return false;
  }
  // This node's catalog costs no store request, but can lag after a failover.
  const Result<group::ReadResult> read = co_await object.head(context);
  if (replica::is_not_found(read)) co_return true;
  if (!read && read.error().reason() == Reason::hole) co_return false;
  if (!read) co_return std::unexpected(read.error());
  co_return !describes(version_of(*read).written);
}

}  // namespace

S3Result<void> check_tags(const Tags& tags, std::size_t max_tags) {
  if (tags.size() > max_tags) {
    return refuse(kInvalidTag, fmt::format("at most {} tags are allowed", max_tags));
  }
  for (const auto& [key, value] : tags) {
    if (key.empty() || !is_tag_text(key, kMaxTagKeyLength)) {
      return refuse(kInvalidTag, "the key of a tag must have 1 to 128 UTF-8 characters");
    }
    if (!is_tag_text(value, kMaxTagValueLength)) {
      return refuse(kInvalidTag,
                    fmt::format("the value of '{}' must have at most 256 UTF-8 characters", key));
    }
  }
  return {};
}

S3Result<void> add_tag_elements(const XmlElement& parent, std::size_t max_tags, Tags& tags) {
  for (const XmlElement* const tag : parent.all("Tag")) {
    GODWIT_CHECK(tag->expect("Key Value?"));
    if (!tags.emplace(tag->text_of("Key"), tag->text_of("Value")).second) {
      return refuse(kInvalidTag, "each <Tag> must have a different <Key>");
    }
  }
  return check_tags(tags, max_tags);
}

S3Result<Tags> parse_tagging(std::string_view xml, std::size_t max_tags) {
  GODWIT_TRY(const XmlElement document, XmlElement::parse(xml, "Tagging"));
  GODWIT_CHECK(document.expect("TagSet{}"));
  const XmlElement& set = document.children.front();
  GODWIT_CHECK(set.expect("Tag{}*"));
  Tags tags;
  GODWIT_CHECK(add_tag_elements(set, max_tags, tags));
  return tags;
}

std::string tagging_document(const Tags& tags) {
  XmlWriter xml("Tagging");
  xml.open("TagSet");
  for (const auto& [key, value] : tags) xml.open("Tag").add("Key", key).add("Value", value).close();
  return xml.finish();
}

S3Result<std::string> normalize_bucket_tags(std::string_view xml, const std::string& /*bucket*/) {
  GODWIT_TRY(const Tags tags, parse_tagging(xml, kMaxBucketTags));
  return tagging_document(tags);
}

Task<Tags> tags_of(const Object& object, const group::ReadResult& read) {
  const replica::VersionAttributes attributes = attributes_of(object, version_of(read).written);
  GODWIT_CO_TRY(Metadata latest,
                co_await attributes.latest(Attribute::tags, read.object.info.metadata));
  co_return std::move(latest.tags);
}

Task<Tags> local_tags_of(const Object& object, const group::ReadResult& read) {
  // A target's copy of the record can be old or uncommitted, which only `max_staleness` allows.
  const group::RequestChannel* const channel = object.bucket.group->requests();
  if (channel != nullptr && !object.bucket.group->local_view().is_writer() &&
      !channel->has_local_store(group::RequestKind::read)) {
    co_return co_await tags_of(object, read);
  }
  const Context context = object.bucket.operation_context();
  const std::string key = tag_record_key(object, version_of(read).written);
  const auto records = co_await object.bucket.group->local_view().records(context, key);
  if (!records) co_return co_await tags_of(object, read);
  if (records->empty() || records->front().key != key) co_return read.object.info.metadata.tags;
  GODWIT_CO_TRY(AttributeRecord record, AttributeRecord::decode(records->front().value));
  co_return std::move(record.fields);
}

Task<void> set_tags(const Object& object, const group::ReadResult& read, Tags tags) {
  const std::string key = tag_record_key(object, version_of(read).written);
  const std::string value =
      AttributeRecord{object.key, version_of(read).id, std::move(tags)}.encode();
  ViewBody bytes(as_bytes(value));
  const transfer::Incoming body{.body = &bytes, .size = value.size(), .s3_etag = true};
  const Context context = object.bucket.operation_context();
  const WriteParams options;
  GODWIT_CO_CHECK(co_await object.bucket.group->put(context, key, body, options));
  co_return Result<void>();
}

S3Task<void> allow_tag_changes(Buckets& buckets, const std::string& name,
                               const RequestId& request_id) {
  GODWIT_CO_TRY(const Bucket bucket, co_await buckets.find(name, request_id));
  if (has_tag_changes(bucket)) co_return S3Result<void>();
  const Buckets::Edit allow = [](Fields& fields) { fields[kTagChangesField] = "true"; };
  S3Result<void> edited = co_await buckets.edit(name, request_id, allow);
  if (edited) co_return edited;
  // A client that tags many objects concurrently makes these edits compete with each other.
  GODWIT_CO_TRY(const Bucket latest, co_await buckets.find(name, request_id));
  co_return has_tag_changes(latest) ? S3Result<void>() : edited;
}

bool has_tag_changes(const Bucket& bucket) {
  return !bucket.state || bucket.state->settings->fields.contains(kTagChangesField);
}

Task<std::string> sweep_tags(const Bucket& whole_group, std::string after, WallTime cutoff) {
  const ListOptions range{.prefix = std::string(replica::kTagRecords),
                          .start_after = std::move(after),
                          .page_size = kMaxPageSize};
  const std::unique_ptr<Listing> listing = whole_group.group->list(range, whole_group.reads);
  const Context list_context = whole_group.operation_context();
  GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(list_context));
  const WriteParams options{.mode = Mode::async};
  for (const ListEntry& entry : page) {
    if (entry.modified > cutoff) continue;
    GODWIT_CO_TRY(const bool is_orphaned, co_await is_orphaned_tag_record(whole_group, entry.key));
    if (!is_orphaned) continue;
    GODWIT_CO_CHECK(whole_group.group->local_view().check_complete());
    const Context context = whole_group.operation_context();
    GODWIT_CO_CHECK(co_await whole_group.group->remove(context, entry.key, options));
  }
  co_return page.empty() ? std::string() : page.back().key;
}

}  // namespace godwit::objects
