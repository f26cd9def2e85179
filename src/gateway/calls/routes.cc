#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/text.h"
#include "gateway/calls/attribute_calls.h"
#include "gateway/calls/call.h"
#include "gateway/calls/encryption_headers.h"
#include "gateway/calls/notifier.h"
#include "gateway/calls/tag_calls.h"
#include "gateway/calls/version_calls.h"
#include "gateway/calls/web_calls.h"
#include "gateway/protocol/subresources.h"
#include "objects/cors.h"
#include "objects/policy.h"
#include "objects/public_access.h"

namespace godwit::gateway {
namespace {

using Level = Route::Level;

constexpr std::string_view kListParameters =
    "list-type prefix delimiter max-keys marker start-after continuation-token encoding-type "
    "fetch-owner";
constexpr std::string_view kUploadListParameters =
    "prefix delimiter max-uploads key-marker upload-id-marker encoding-type";
constexpr std::string_view kReadParameters = "versionId partNumber";
/// The parameters that select an operation of S3 or MinIO that godwit lacks, in lower case.
constexpr std::string_view kOtherObjectOperations =
    "append encryption lambdaarn renameobject restore select torrent";
constexpr std::string_view kOtherBucketOperations =
    "accelerate analytics events intelligent-tiering inventory logging metadataconfiguration "
    "metadatatable metrics replication replication-metrics requestpayment session website";

/// The first route whose selector is in the query wins, or else the route without a selector.
constexpr std::array kRoutes = std::to_array<Route>({
    {"ListBuckets", "GET", Level::service, "", iam("ListAllMyBuckets"), list_buckets,
     "prefix max-buckets continuation-token bucket-region"},
    {"CreateBucket", "PUT", Level::bucket, "", iam("CreateBucket"), create_bucket},
    {"HeadBucket", "HEAD", Level::bucket, "", {"ListBucket", Right::any}, head_bucket},
    {"DeleteBucket", "DELETE", Level::bucket, "", iam("DeleteBucket"), delete_bucket},
    {"PutBucketCors", "PUT", Level::bucket, "cors", iam("PutBucketCORS"),
     setting_call<kCorsSetting>},
    {"GetBucketCors", "GET", Level::bucket, "cors", iam("GetBucketCORS"),
     setting_call<kCorsSetting>},
    {"DeleteBucketCors", "DELETE", Level::bucket, "cors", iam("PutBucketCORS"),
     setting_call<kCorsSetting>},
    {"PutBucketPolicy", "PUT", Level::bucket, "policy", iam("PutBucketPolicy"), put_policy},
    {"GetBucketPolicy", "GET", Level::bucket, "policy", iam("GetBucketPolicy"), get_policy},
    {"DeleteBucketPolicy", "DELETE", Level::bucket, "policy", iam("DeleteBucketPolicy"),
     setting_call<kPolicySetting>},
    {"GetBucketPolicyStatus", "GET", Level::bucket, "policyStatus", iam("GetBucketPolicyStatus"),
     get_policy_status},
    {"PutPublicAccessBlock", "PUT", Level::bucket, "publicAccessBlock",
     iam("PutBucketPublicAccessBlock"), setting_call<kAccessBlockSetting>},
    {"GetPublicAccessBlock", "GET", Level::bucket, "publicAccessBlock",
     iam("GetBucketPublicAccessBlock"), setting_call<kAccessBlockSetting>},
    {"DeletePublicAccessBlock", "DELETE", Level::bucket, "publicAccessBlock",
     iam("PutBucketPublicAccessBlock"), setting_call<kAccessBlockSetting>},
    {"PutBucketOwnershipControls", "PUT", Level::bucket, "ownershipControls",
     iam("PutBucketOwnershipControls"), setting_call<kOwnershipSetting>},
    {"GetBucketOwnershipControls", "GET", Level::bucket, "ownershipControls",
     iam("GetBucketOwnershipControls"), setting_call<kOwnershipSetting>},
    {"DeleteBucketOwnershipControls", "DELETE", Level::bucket, "ownershipControls",
     iam("PutBucketOwnershipControls"), setting_call<kOwnershipSetting>},
    {"PutBucketEncryption", "PUT", Level::bucket, "encryption", iam("PutEncryptionConfiguration"),
     put_bucket_encryption},
    {"GetBucketEncryption", "GET", Level::bucket, "encryption", iam("GetEncryptionConfiguration"),
     setting_call<kEncryptionSetting>},
    {"DeleteBucketEncryption", "DELETE", Level::bucket, "encryption",
     iam("PutEncryptionConfiguration"), setting_call<kEncryptionSetting>},
    {"PutBucketNotificationConfiguration", "PUT", Level::bucket, "notification",
     iam("PutBucketNotification"), put_notifications},
    {"GetBucketNotificationConfiguration", "GET", Level::bucket, "notification",
     iam("GetBucketNotification"), get_notifications},
    {"PutBucketAcl", "PUT", Level::bucket, "acl", iam("PutBucketAcl"), put_bucket_acl},
    {"GetBucketAcl", "GET", Level::bucket, "acl", iam("GetBucketAcl"), get_bucket_acl},
    {"PutObjectAcl", "PUT", Level::object, "acl", iam("PutObjectAcl"), put_object_acl, "versionId"},
    {"GetObjectAcl", "GET", Level::object, "acl", iam("GetObjectAcl"), get_object_acl, "versionId"},
    {"GetBucketLocation", "GET", Level::bucket, "location", iam("GetBucketLocation"), get_location},
    {"GetBucketVersioning", "GET", Level::bucket, "versioning", iam("GetBucketVersioning"),
     get_versioning},
    {"PutBucketVersioning", "PUT", Level::bucket, "versioning", iam("PutBucketVersioning"),
     put_versioning},
    {"GetObjectLockConfiguration", "GET", Level::bucket, "object-lock",
     iam("GetBucketObjectLockConfiguration"), get_lock_configuration},
    {"PutObjectLockConfiguration", "PUT", Level::bucket, "object-lock",
     iam("PutBucketObjectLockConfiguration"), put_lock_configuration},
    {"ListObjectVersions", "GET", Level::bucket, "versions", iam("ListBucketVersions"),
     list_object_versions, "prefix delimiter max-keys key-marker version-id-marker encoding-type"},
    {"GetObjectRetention", "GET", Level::object, "retention", iam("GetObjectRetention"),
     get_retention, "versionId"},
    {"PutObjectRetention", "PUT", Level::object, "retention", iam("PutObjectRetention"),
     put_retention, "versionId"},
    {"GetObjectLegalHold", "GET", Level::object, "legal-hold", iam("GetObjectLegalHold"),
     get_legal_hold, "versionId"},
    {"PutObjectLegalHold", "PUT", Level::object, "legal-hold", iam("PutObjectLegalHold"),
     put_legal_hold, "versionId"},
    {"ListMultipartUploads", "GET", Level::bucket, "uploads", iam("ListBucketMultipartUploads"),
     list_uploads, kUploadListParameters},
    {"ListObjects", "GET", Level::bucket, "", iam("ListBucket"), list_objects, kListParameters},
    {"DeleteObjects", "POST", Level::bucket, "delete", iam("DeleteObject"), delete_objects},
    {"CreateMultipartUpload", "POST", Level::object, "uploads", iam("PutObject"), create_upload},
    {"UploadPart", "PUT", Level::object, "uploadId", iam("PutObject"), put_part, "partNumber"},
    {"ListParts", "GET", Level::object, "uploadId", iam("ListMultipartUploadParts"), list_parts,
     "max-parts part-number-marker"},
    {"CompleteMultipartUpload", "POST", Level::object, "uploadId", iam("PutObject"),
     complete_upload},
    {"AbortMultipartUpload", "DELETE", Level::object, "uploadId", iam("AbortMultipartUpload"),
     abort_upload},
    {"GetBucketLifecycleConfiguration", "GET", Level::bucket, "lifecycle",
     iam("GetLifecycleConfiguration"), get_lifecycle},
    {"PutBucketLifecycleConfiguration", "PUT", Level::bucket, "lifecycle",
     iam("PutLifecycleConfiguration"), put_lifecycle},
    {"DeleteBucketLifecycle", "DELETE", Level::bucket, "lifecycle",
     iam("PutLifecycleConfiguration"), setting_call<kLifecycle>},
    {"GetBucketTagging", "GET", Level::bucket, "tagging", iam("GetBucketTagging"),
     setting_call<kBucketTags>},
    {"PutBucketTagging", "PUT", Level::bucket, "tagging", iam("PutBucketTagging"),
     setting_call<kBucketTags>},
    {"DeleteBucketTagging", "DELETE", Level::bucket, "tagging", iam("PutBucketTagging"),
     setting_call<kBucketTags>},
    {"PutObjectTagging", "PUT", Level::object, "tagging", iam("PutObjectTagging"), put_tags,
     "versionId"},
    {"DeleteObjectTagging", "DELETE", Level::object, "tagging", iam("DeleteObjectTagging"),
     put_tags, "versionId"},
    {"GetObjectTagging", "GET", Level::object, "tagging", iam("GetObjectTagging"), get_tags,
     "versionId"},
    {"GetObjectAttributes", "GET", Level::object, "attributes", iam("GetObjectAttributes"),
     get_attributes, "versionId"},
    {"GetObject", "GET", Level::object, "", iam("GetObject"), get_object, kReadParameters},
    {"HeadObject", "HEAD", Level::object, "", iam("GetObject"), get_object, kReadParameters},
    {"PutObject", "PUT", Level::object, "", iam("PutObject"), put_object},
    {"DeleteObject", "DELETE", Level::object, "", iam("DeleteObject"), delete_object, "versionId"},
});

/// The prefix of a header that a write must not ignore, and the uses that godwit applies. Other
/// uses are refused. The lists are separated by spaces.
struct RestrictedHeader {
  std::string_view prefix;
  std::string_view operations = {};
  std::string_view values = {};  ///< accepted by every operation
};
constexpr std::array kRestrictedHeaders = std::to_array<RestrictedHeader>({
    {"content-range"},  // RFC 9110 §14.5: the fragment would replace the whole object
    {"if-match", "PutObject CompleteMultipartUpload DeleteObject"},
    {"if-none-match", "PutObject CompleteMultipartUpload"},
    {"if-unmodified-since"},
    {"x-amz-bucket-namespace", "", "global"},
    {"x-amz-bucket-object-lock-enabled", "", "false False true True"},
    {"x-amz-copy-source-range", "UploadPart"},
    {"x-amz-grant-"},
    {"x-amz-if-match-", "DeleteObject"},
    {"x-amz-if-match-initiated-time"},
    {"x-amz-mfa"},
    {"x-amz-rename-"},
    {"x-amz-website-redirect-location"},
    {"x-amz-write-offset-bytes"},
    {"x-minio-force-delete", "DeleteBucket", "false"},  // a bucket with objects is refused anyway
});

bool contains_word(std::string_view words, std::string_view word) {
  while (!words.empty()) {
    if (take_until(words, ' ') == word) return true;
  }
  return false;
}

/// Returns true if `name` selects an operation, a version or a part at `level`. Ignores case, so
/// that "DELETE ?versionid=1" cannot delete the current version.
bool selects_at(Level level, std::string_view name) {
  const std::string lowered = lower(name);
  if (lowered == "versionid" || lowered == "partnumber" || lowered == "uploadid") return true;
  const auto is_selected = [&](const Route& route) {
    return route.level == level && !name.empty() && equals_ignoring_case(route.selector, name);
  };
  return std::ranges::any_of(kRoutes, is_selected) ||
         contains_word(level == Level::object ? kOtherObjectOperations : kOtherBucketOperations,
                       lowered);
}

/// Returns true if a request keeps its meaning without a parameter that `route` does not use.
bool is_ignored(const Route& route, std::string_view name, std::string_view value) {
  if (selects_at(route.level, name)) return false;
  // A name without a value may be a subresource that S3 has added since. Ignoring that name could
  // overwrite an object with a setting, delete a bucket, or return a listing as a setting.
  return !value.empty() || !route.selector.empty() || route.handler == &get_object;
}

S3Result<void> check_supported(const Request& request, const Route& route) {
  for (const auto& [name, value] : request.query) {
    const bool is_supported = name == route.selector || contains_word(route.parameters, name) ||
                              lower(name).starts_with("x-amz-");
    if (is_supported || is_ignored(route, name, value)) continue;
    return refuse(kNotImplemented, fmt::format("godwit does not support '?{}' here", name));
  }
  for (const auto& [name, value] : request.headers.fields()) {
    const bool names_owner =
        name == "x-amz-expected-bucket-owner" || name == "x-amz-source-expected-bucket-owner";
    if (names_owner && !value.empty() && value != "godwit")
      return refuse(kAccessDenied, name + " does not match: the owner of every bucket is 'godwit'");
    const auto is_violated = [&](const RestrictedHeader& rule) {
      return name.starts_with(rule.prefix) && !contains_word(rule.operations, route.name) &&
             !contains_word(rule.values, value);
    };
    if (!request.is_read() && std::ranges::any_of(kRestrictedHeaders, is_violated)) {
      return refuse(kNotImplemented,
                    fmt::format("godwit does not support this use of the header '{}'", name));
    }
  }
  return {};
}

}  // namespace

bool is_subresource(std::string_view name) {
  return name == "partNumber" || name == "versionId" ||
         (!name.empty() && std::ranges::count(kRoutes, name, &Route::selector) > 0);
}

S3Result<const Route*> find_route(const Request& request) {
  Level level = request.key.empty() ? Level::bucket : Level::object;
  if (request.bucket.empty()) level = Level::service;
  const auto find = [&](const auto& is_selected) {
    return std::ranges::find_if(kRoutes, [&](const Route& candidate) {
      return candidate.level == level && candidate.method == request.method &&
             is_selected(candidate.selector);
    });
  };
  const auto* route = kRoutes.end();
  if (!request.query.empty())
    route =
        find([&](std::string_view name) { return !name.empty() && request.query.contains(name); });
  if (route == kRoutes.end()) route = find([](std::string_view name) { return name.empty(); });
  if (route == kRoutes.end()) {
    return refuse(kNotImplemented,
                  fmt::format("godwit does not support this {} request", request.method));
  }
  GODWIT_CHECK(check_supported(request, *route));
  return route;
}

}  // namespace godwit::gateway
