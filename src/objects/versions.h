#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "objects/object.h"
#include "replica/format/version_attributes.h"
#include "replica/format/versioning.h"

/// S3 versioning and object lock. The primary makes all decisions
/// (replica/decide/history.h), so these calls do not depend on this node's copy of any
/// setting. Errors of all calls: those of the group. Thread safety: event loop thread only.
namespace godwit::objects {

using replica::kNullVersion;
using replica::Versioning;
using replica::VersioningPolicy;

inline constexpr S3Code kInvalidBucketState{409, "InvalidBucketState"};
inline constexpr S3Code kIsDeleteMarker{405, "MethodNotAllowed"};
inline constexpr S3Code kNoSuchVersion{404, "NoSuchVersion"};

/// The identity of a version or of a delete marker.
struct VersionId {
  /// The ID that clients see. "null" for a write made while versioning was not enabled.
  std::string id;
  /// Unique within the key, even among null versions. Does not change when the version is replaced
  /// or becomes current again.
  HybridTime written;
  bool is_marker = false;
};
/// Returns the version that a read returned.
[[nodiscard]] VersionId version_of(const group::ReadResult& read);
/// Returns the version or marker that a write created, or that a delete by ID removed.
[[nodiscard]] VersionId version_of(const Receipt& receipt);

/// A version, a delete marker or a common prefix.
struct VersionEntry {
  ListEntry object;  ///< the key lacks the bucket's prefix
  VersionId version = {};
  bool is_latest = false;
  /// Like `version.id`, but never "null" or a service's ID in a group with a primary. Use it to
  /// continue a listing, or as `Object::version_id` to address exactly this write.
  std::string exact_id = {};
};
struct VersionPage {
  std::vector<VersionEntry> entries;  ///< by key, and then from the newest to the oldest
  bool is_truncated = false;
};
/// Returns one page of ListObjectVersions. The page starts after the version `after_id` of the key
/// `query.after`, or after all of that key's versions if `after_id` is empty. Objects of a bucket
/// without versioning are null versions. In a group without a primary, `written` is rounded down
/// to milliseconds.
[[nodiscard]] Task<VersionPage> list_versions(const Bucket& bucket, PageQuery query,
                                              std::string after_id = {});
/// Returns the version or marker that `object` addresses: by default, the key's latest.
[[nodiscard]] Task<std::optional<VersionEntry>> find_version(const Object& object);
/// Opens the object that holds a version.
using ReadBody = std::function<Task<group::ReadResult>(const Object& holder)>;
/// Implements `Object::open`, or with a null `open` `Object::head`, for an object with a version
/// ID.
[[nodiscard]] Task<group::ReadResult> read_version(const Context& context, const Object& object,
                                                   ReadBody open);
/// Implements `Object::remove` for an object with a version ID.
[[nodiscard]] S3Task<Receipt> remove_version(const Context& context, const Object& object,
                                             const WriteParams& options);
/// Validates a version ID from a client. Errors: InvalidArgument.
[[nodiscard]] S3Result<void> check_version_id(std::string_view id);

/// Reads the bucket's versioning state and object lock configuration from the primary.
[[nodiscard]] Task<VersioningPolicy> versioning_of(const Bucket& bucket);
/// Errors: NotImplemented without a primary, or if the bucket's prefix is nested.
[[nodiscard]] S3Result<void> check_versioning_support(const Bucket& bucket);
/// Enables or suspends versioning. Errors: also those of `check_versioning_support`;
/// InvalidBucketState if object lock forbids the suspension.
[[nodiscard]] S3Task<void> set_versioning(const Bucket& bucket, Versioning state);
/// Enables object lock permanently, and replaces the default retention.
/// Errors: also those of `check_versioning_support`; InvalidBucketState without versioning.
[[nodiscard]] S3Task<void> enable_object_lock(const Bucket& bucket,
                                              replica::DefaultRetention retention);

/// Returns the lookup for the attributes of the version of `object` from the time `written`.
/// `object` must outlive the result.
[[nodiscard]] replica::VersionAttributes attributes_of(const Object& object, HybridTime written);
/// Sets the retention or the legal hold in `change`. Errors: also AccessDenied if the change would
/// weaken an active retention; InvalidRequest if the bucket has no object lock.
[[nodiscard]] S3Task<void> set_lock(const Object& object, replica::SetLock change);

/// Returns the key of the object that holds the older version `id` of `key`.
/// Errors: invalid_argument.
[[nodiscard]] Result<std::string> older_version_key(const std::string& key, const std::string& id);

}  // namespace godwit::objects
