#pragma once

#include <map>
#include <string>

#include "objects/buckets.h"
#include "objects/protocol/xml.h"

/// Tags on buckets and on object versions (decision 52). The tags of a write are part of the
/// object's metadata, and a later change is a system record (replica/format/version_attributes.h).
/// Errors of all tasks: those of the group. Thread safety: event loop thread only.
namespace godwit::objects {

using Tags = std::map<std::string, std::string>;

inline constexpr S3Code kInvalidTag{400, "InvalidTag"};
inline constexpr std::size_t kMaxObjectTags = 10;
inline constexpr std::size_t kMaxBucketTags = 50;

/// Checks the number and the lengths of tags. Errors: InvalidTag.
[[nodiscard]] S3Result<void> check_tags(const Tags& tags, std::size_t max_tags);
/// Adds the <Tag> children of `parent` to `tags`. Errors: MalformedXML; InvalidTag.
[[nodiscard]] S3Result<void> add_tag_elements(const XmlElement& parent, std::size_t max_tags,
                                              Tags& tags);
/// Parses a <Tagging> document. Errors: MalformedXML; InvalidTag.
[[nodiscard]] S3Result<Tags> parse_tagging(std::string_view xml, std::size_t max_tags);
[[nodiscard]] std::string tagging_document(const Tags& tags);

[[nodiscard]] S3Result<std::string> normalize_bucket_tags(std::string_view xml,
                                                          const std::string& bucket);
inline constexpr BucketSetting kBucketTags{"tagging", {404, "NoSuchTagSet"}, normalize_bucket_tags};

/// Returns the latest tags of the version that a read of `object` returned.
[[nodiscard]] Task<Tags> tags_of(const Object& object, const group::ReadResult& read);
/// Like `tags_of`, but reads this node's catalog if this node has the primary, or is within
/// `max_staleness`.
[[nodiscard]] Task<Tags> local_tags_of(const Object& object, const group::ReadResult& read);
/// Replaces the tags of the version that a read of `object` returned. Moves no object data.
/// REQUIRES: `allow_tag_changes` has succeeded for the bucket.
[[nodiscard]] Task<void> set_tags(const Object& object, const group::ReadResult& read, Tags tags);

/// Makes `has_tag_changes` true for a bucket. Errors: see `Buckets::edit`.
[[nodiscard]] S3Task<void> allow_tag_changes(Buckets& buckets, const std::string& name,
                                             const RequestId& request_id);
/// Returns false if no tags were ever changed in `bucket`, so that each object's metadata has its
/// current tags. Does no I/O. Like every setting, the result can be a second old.
[[nodiscard]] bool has_tag_changes(const Bucket& bucket);

/// Deletes the tag records whose versions no longer exist, except for records written after
/// `cutoff`, whose versions may not have been replicated yet. Processes one page of records after
/// `after`, and returns the next value of `after`, or "" at the end.
[[nodiscard]] Task<std::string> sweep_tags(const Bucket& whole_group, std::string after,
                                           WallTime cutoff);

}  // namespace godwit::objects
