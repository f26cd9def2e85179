#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/text.h"
#include "gateway/call.h"

namespace godwit::gateway {
namespace {

using Level = Route::Level;

constexpr std::string_view kListParameters =
    "list-type prefix delimiter max-keys marker start-after continuation-token encoding-type "
    "fetch-owner";
constexpr std::string_view kUploadListParameters =
    "prefix delimiter max-uploads key-marker upload-id-marker encoding-type";
constexpr std::string_view kReadParameters =
    "response-content-type response-cache-control response-content-disposition "
    "response-content-encoding response-content-language response-expires";
/// Query parameters allowed on any request: those of SigV2, and the operation name that SDKs add.
constexpr std::string_view kCommonParameters = "AWSAccessKeyId Expires Signature x-id";

/// The first matching route wins.
constexpr std::array kRoutes = std::to_array<Route>({
    {"ListBuckets", "GET", Level::service, "", Right::any, list_buckets},
    {"CreateBucket", "PUT", Level::bucket, "", Right::write, create_bucket},
    {"HeadBucket", "HEAD", Level::bucket, "", Right::any, head_bucket},
    {"DeleteBucket", "DELETE", Level::bucket, "", Right::remove, delete_bucket},
    {"GetBucketLocation", "GET", Level::bucket, "location", Right::any, get_location},
    {"GetBucketVersioning", "GET", Level::bucket, "versioning", Right::any, get_versioning},
    {"ListMultipartUploads", "GET", Level::bucket, "uploads", Right::list, list_uploads,
     kUploadListParameters},
    {"ListObjects", "GET", Level::bucket, "", Right::list, list_objects, kListParameters},
    {"DeleteObjects", "POST", Level::bucket, "delete", Right::remove, delete_objects},
    {"CreateMultipartUpload", "POST", Level::object, "uploads", Right::write, create_upload},
    {"UploadPart", "PUT", Level::object, "uploadId", Right::write, put_part, "partNumber"},
    {"ListParts", "GET", Level::object, "uploadId", Right::write, list_parts,
     "max-parts part-number-marker"},
    {"CompleteMultipartUpload", "POST", Level::object, "uploadId", Right::write, complete_upload},
    {"AbortMultipartUpload", "DELETE", Level::object, "uploadId", Right::write, abort_upload},
    {"GetObjectTagging", "GET", Level::object, "tagging", Right::read, get_tags},
    {"GetObject", "GET", Level::object, "", Right::read, get_object, kReadParameters},
    {"HeadObject", "HEAD", Level::object, "", Right::read, get_object, kReadParameters},
    {"PutObject", "PUT", Level::object, "", Right::write, put_object},
    {"DeleteObject", "DELETE", Level::object, "", Right::remove, delete_object},
});

/// The prefix of a header that requests an unsupported feature.
struct UnsupportedHeader {
  std::string_view prefix;
  std::string_view allowed_values = {};  ///< values to accept anyway, separated by spaces
};
constexpr std::array kUnsupportedHeaders = std::to_array<UnsupportedHeader>({
    {"x-amz-acl", "private bucket-owner-full-control"},
    {"x-amz-storage-class", "STANDARD"},
    {"x-amz-bucket-object-lock-enabled", "false False"},
    {"x-amz-copy-source-server-side-"},
    {"x-amz-grant-"},
    {"x-amz-if-match-"},
    {"x-amz-object-lock-"},
    {"x-amz-rename-"},
    {"x-amz-server-side-encryption"},
    {"x-amz-website-redirect-location"},
    {"x-amz-write-offset-bytes"},
});

bool contains_word(std::string_view words, std::string_view word) {
  while (!words.empty()) {
    if (take_until(words, ' ') == word) return true;
  }
  return false;
}

S3Result<void> check_supported(const Request& request, const Route& route) {
  for (const auto& [name, value] : request.query) {
    const bool is_supported = name == route.selector || contains_word(route.parameters, name) ||
                              contains_word(kCommonParameters, name) ||
                              lower(name).starts_with("x-amz-");
    if (is_supported) continue;
    const char* const advice =
        name.starts_with("version")
            ? "; use the group's keep_versions setting and `godwit restore` for older versions"
            : "";
    return refuse(kNotImplemented,
                  fmt::format("godwit does not support '?{}' here{}", name, advice));
  }
  for (const auto& [name, value] : request.headers.fields()) {
    const auto is_violated = [&](const UnsupportedHeader& rule) {
      return name.starts_with(rule.prefix) && !contains_word(rule.allowed_values, value);
    };
    if (std::ranges::any_of(kUnsupportedHeaders, is_violated)) {
      return refuse(kNotImplemented,
                    fmt::format("godwit does not support this use of the header '{}'", name));
    }
  }
  return {};
}

}  // namespace

S3Result<const Route*> find_route(const Request& request) {
  Level level = request.key.empty() ? Level::bucket : Level::object;
  if (request.bucket.empty()) level = Level::service;
  const auto* const route = std::ranges::find_if(kRoutes, [&](const Route& candidate) {
    return candidate.method == request.method && candidate.level == level &&
           (candidate.selector.empty() || request.query.contains(candidate.selector));
  });
  if (route == kRoutes.end()) {
    return refuse(kNotImplemented,
                  fmt::format("godwit does not support this {} request", request.method));
  }
  GODWIT_CHECK(check_supported(request, *route));
  return route;
}

S3Result<void> check_right(const AccessKey& key, Right right, const std::string& bucket,
                           std::string_view prefix) {
  if (key.may(right, bucket, prefix)) return {};
  const char* const scope = key.may_somewhere(right, bucket) ? " outside its prefixes" : "";
  return refuse(kAccessDenied, fmt::format("the access key '{}' may not {} in '{}'{}", key.id,
                                           name_of(right), bucket, scope));
}

S3Result<void> authorize(const AccessKey& key, const Route& route, const Request& request) {
  if (route.level == Level::service) return {};
  if (route.right == Right::list) {
    return check_right(key, route.right, request.bucket, request.parameter("prefix").value_or(""));
  }
  if (route.level == Level::bucket && key.may_somewhere(route.right, request.bucket)) return {};
  return check_right(key, route.right, request.bucket, request.key);
}

}  // namespace godwit::gateway
