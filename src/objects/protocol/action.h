#pragma once

#include <array>
#include <string_view>

#include "objects/protocol/config.h"

namespace godwit::objects {

/// What a request does, for the purpose of authorization.
/// Source: docs.aws.amazon.com, "Required permissions for Amazon S3 API operations".
struct Action {
  std::string_view name;               ///< as in bucket policies, without "s3:"
  Right right;                         ///< the right of an access key that permits the action
  std::string_view version_name = {};  ///< replaces `name` if the request names a version
  bool is_implied = false;  ///< the request only includes this action, as a copy includes tagging

  /// Returns the action on the given version, or this action if `version_id` is empty.
  [[nodiscard]] constexpr Action on_version(std::string_view version_id) const {
    return version_id.empty() || version_name.empty() ? *this : Action{version_name, right};
  }
  [[nodiscard]] constexpr Action implied() const { return {name, right, version_name, true}; }
};

/// Returns true if the resource of an action is an object, and false if it is the bucket.
[[nodiscard]] constexpr bool is_object_action(std::string_view name) {
  return !name.contains("Bucket") && !name.ends_with("Configuration");
}

inline constexpr std::array kActions = std::to_array<Action>({
    {"AbortMultipartUpload", Right::write},
    {"BypassGovernanceRetention", Right::own},
    {"CreateBucket", Right::write},
    {"DeleteBucket", Right::remove},
    {"DeleteBucketPolicy", Right::own},
    {"DeleteObject", Right::remove, "DeleteObjectVersion"},
    {"DeleteObjectTagging", Right::write, "DeleteObjectVersionTagging"},
    {"GetBucketAcl", Right::any},
    {"GetBucketCORS", Right::any},
    {"GetBucketLocation", Right::any},
    {"GetBucketNotification", Right::own},
    {"GetBucketObjectLockConfiguration", Right::any},
    {"GetBucketOwnershipControls", Right::any},
    {"GetBucketPolicy", Right::own},
    {"GetBucketPolicyStatus", Right::any},
    {"GetBucketPublicAccessBlock", Right::any},
    {"GetBucketTagging", Right::any},
    {"GetBucketVersioning", Right::any},
    {"GetEncryptionConfiguration", Right::any},
    {"GetLifecycleConfiguration", Right::any},
    {"GetObject", Right::read, "GetObjectVersion"},
    {"GetObjectAcl", Right::read, "GetObjectVersionAcl"},
    {"GetObjectAttributes", Right::read, "GetObjectVersionAttributes"},
    {"GetObjectLegalHold", Right::read},
    {"GetObjectRetention", Right::read},
    {"GetObjectTagging", Right::read, "GetObjectVersionTagging"},
    {"ListAllMyBuckets", Right::any},
    {"ListBucket", Right::list},
    {"ListBucketMultipartUploads", Right::list},
    {"ListBucketVersions", Right::list},
    {"ListMultipartUploadParts", Right::write},
    {"PutBucketAcl", Right::own},
    {"PutBucketCORS", Right::own},
    {"PutBucketNotification", Right::own},
    {"PutBucketObjectLockConfiguration", Right::own},
    {"PutBucketOwnershipControls", Right::own},
    {"PutBucketPolicy", Right::own},
    {"PutBucketPublicAccessBlock", Right::own},
    {"PutBucketTagging", Right::own},
    {"PutBucketVersioning", Right::own},
    {"PutEncryptionConfiguration", Right::own},
    {"PutLifecycleConfiguration", Right::own},
    {"PutObject", Right::write},
    {"PutObjectAcl", Right::own, "PutObjectVersionAcl"},
    {"PutObjectLegalHold", Right::own},
    {"PutObjectRetention", Right::write},
    {"PutObjectTagging", Right::write, "PutObjectVersionTagging"},
});

/// Returns the action named `name`. An unknown name does not compile.
[[nodiscard]] consteval Action iam(std::string_view name) {
  std::size_t i = 0;
  while (kActions.at(i).name != name) ++i;
  return kActions.at(i);
}

}  // namespace godwit::objects
