#include "gateway/request.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/checksum.h"
#include "base/percent.h"
#include "base/text.h"
#include "store/s3/s3_headers.h"

namespace godwit::gateway {
namespace {

enum class Level : std::uint8_t { service, bucket, object };

struct Route {
  std::string_view method;
  Level level;
  std::string_view selector;  ///< query parameter that selects this route, if any
  RoutedOperation asked;
  std::string_view parameters = {};  ///< other allowed parameters, each followed by a space
};

constexpr std::string_view kListParameters =
    "list-type prefix delimiter max-keys marker start-after continuation-token encoding-type "
    "fetch-owner ";
constexpr std::string_view kUploadListParameters =
    "prefix delimiter max-uploads key-marker upload-id-marker encoding-type ";
constexpr std::string_view kReadParameters =
    "response-content-type response-cache-control response-content-disposition "
    "response-content-encoding response-content-language response-expires ";
/// Allowed on every route: the SigV2 parameters, and the operation name that SDKs add.
constexpr std::string_view kCommonParameters = "AWSAccessKeyId Expires Signature x-id ";

/// The first matching route wins.
constexpr std::array kRoutes = std::to_array<Route>({
    {"GET", Level::service, "", {Operation::list_buckets, Right::any}},
    {"PUT", Level::bucket, "", {Operation::create_bucket, Right::write}},
    {"HEAD", Level::bucket, "", {Operation::head_bucket, Right::any}},
    {"DELETE", Level::bucket, "", {Operation::delete_bucket, Right::remove}},
    {"GET", Level::bucket, "location", {Operation::get_location, Right::any}},
    {"GET", Level::bucket, "versioning", {Operation::get_versioning, Right::any}},
    {"GET",
     Level::bucket,
     "uploads",
     {Operation::list_uploads, Right::list},
     kUploadListParameters},
    {"GET", Level::bucket, "", {Operation::list_objects, Right::list}, kListParameters},
    {"POST", Level::bucket, "delete", {Operation::delete_objects, Right::remove}},
    {"POST", Level::object, "uploads", {Operation::create_upload, Right::write}},
    {"PUT", Level::object, "uploadId", {Operation::put_part, Right::write}, "partNumber "},
    {"GET",
     Level::object,
     "uploadId",
     {Operation::list_parts, Right::write},
     "max-parts part-number-marker "},
    {"POST", Level::object, "uploadId", {Operation::complete_upload, Right::write}},
    {"DELETE", Level::object, "uploadId", {Operation::abort_upload, Right::write}},
    {"GET", Level::object, "tagging", {Operation::get_tags, Right::read}},
    {"GET", Level::object, "", {Operation::get_object, Right::read}, kReadParameters},
    {"HEAD", Level::object, "", {Operation::get_object, Right::read}, kReadParameters},
    {"PUT", Level::object, "", {Operation::put_object, Right::write}},
    {"DELETE", Level::object, "", {Operation::delete_object, Right::remove}},
});

/// The prefix of a header that requests an unsupported feature.
struct UnsupportedHeader {
  std::string_view begins;
  std::string_view harmless = {};  ///< values to accept anyway, each followed by a space
};
constexpr std::array kUnsupportedHeaders = std::to_array<UnsupportedHeader>({
    {"x-amz-acl", "private bucket-owner-full-control "},
    {"x-amz-storage-class", "STANDARD "},
    {"x-amz-bucket-object-lock-enabled", "false False "},
    {"x-amz-copy-source-server-side-"},
    {"x-amz-grant-"},
    {"x-amz-if-match-"},
    {"x-amz-object-lock-"},
    {"x-amz-rename-"},
    {"x-amz-server-side-encryption"},
    {"x-amz-website-redirect-location"},
    {"x-amz-write-offset-bytes"},
});

bool is_among(std::string_view word, std::string_view words) {
  for (std::size_t end = words.find(' '); end != std::string_view::npos; end = words.find(' ')) {
    if (words.substr(0, end) == word) return true;
    words.remove_prefix(end + 1);
  }
  return false;
}

bool is_amz(std::string_view name) { return equals_ignoring_case(name.substr(0, 6), "x-amz-"); }

S3Result<std::string> decoded(std::string_view text, Plus plus) {
  std::string plain(text);
  if (percent_decode(plain, plus)) return plain;
  return refuse(kInvalidUri, "the URL has an invalid '%' escape");
}

/// Returns the bucket of a virtual-hosted request, or "" if `host` is not under `domain`.
std::string bucket_of_host(std::string_view host, std::string_view domain) {
  if (domain.empty()) return {};
  const std::string name = lower(host.substr(0, host.rfind(':')));
  const std::string rest = "." + lower(domain);
  return name.ends_with(rest) ? name.substr(0, name.size() - rest.size()) : "";
}

/// Splits "BUCKET/KEY".
ObjectName split_name(std::string_view path) {
  const std::size_t slash = std::min(path.find('/'), path.size());
  return {std::string(path.substr(0, slash)),
          std::string(path.substr(std::min(slash + 1, path.size())))};
}

S3Result<void> check_supported(const Request& request, const Route& route) {
  for (const auto& [name, value] : request.query) {
    const bool is_known = name == route.selector || is_among(name, route.parameters) ||
                          is_among(name, kCommonParameters) || is_amz(name);
    if (is_known) continue;
    const char* const instead =
        name.starts_with("version")
            ? "; use the group's keep_versions setting and `godwit restore` for older versions"
            : "";
    return refuse(kNotImplemented, "godwit does not support '?" + name + "' here" + instead);
  }
  for (const auto& [name, value] : request.headers.fields()) {
    const auto refuses = [&](const UnsupportedHeader& each) {
      return name.starts_with(each.begins) && !is_among(value, each.harmless);
    };
    if (std::ranges::any_of(kUnsupportedHeaders, refuses)) {
      return refuse(kNotImplemented,
                    "godwit does not support this use of the header '" + name + "'");
    }
  }
  return {};
}

}  // namespace

std::optional<std::string_view> Request::parameter(std::string_view name) const {
  const auto found = query.find(name);
  if (found == query.end()) return std::nullopt;
  return found->second;
}

S3Result<Query> parse_query(std::string_view text) {
  Query query;
  while (!text.empty()) {
    const std::string_view item = take_until(text, '&');
    if (item.empty()) continue;
    const std::size_t equals = std::min(item.find('='), item.size());
    GODWIT_TRY(const std::string name, decoded(item.substr(0, equals), Plus::space));
    GODWIT_TRY(std::string value,
               decoded(item.substr(std::min(equals + 1, item.size())), Plus::space));
    if (!query.emplace(name, std::move(value)).second) {
      return refuse(kInvalidArgument, "duplicate query parameter '" + name + "'");
    }
  }
  return query;
}

S3Result<Request> parse_request(const http::RequestHead& head, std::string_view host,
                                std::string_view domain) {
  const std::string_view target = head.target;
  if (!target.starts_with('/')) return refuse(kInvalidUri, "the path must begin with '/'");
  const std::size_t mark = std::min(target.find('?'), target.size());
  Request request{.method = head.method,
                  .host = std::string(host),
                  .raw_path = std::string(target.substr(0, mark))};
  GODWIT_TRY(request.query, parse_query(target.substr(std::min(mark + 1, target.size()))));
  GODWIT_TRY(const std::string path, decoded(target.substr(1, mark - 1), Plus::itself));
  ObjectName name{bucket_of_host(host, domain), path};
  request.is_bucket_in_host = !name.bucket.empty();
  if (!request.is_bucket_in_host) name = split_name(path);
  if (name.bucket.empty() && !path.empty())
    return refuse(kInvalidUri, "the path has no bucket name");
  request.bucket = std::move(name.bucket);
  request.key = std::move(name.key);
  for (const auto& [field, value] : head.headers.fields()) {
    request.headers.add(lower(field), value);
  }
  for (const auto& [field, value] : request.query) {
    if (is_amz(field) && !request.headers.find(field)) request.headers.add(lower(field), value);
  }
  return request;
}

S3Result<RoutedOperation> operation_of(const Request& request) {
  Level level = request.key.empty() ? Level::bucket : Level::object;
  if (request.bucket.empty()) level = Level::service;
  const auto* const route = std::ranges::find_if(kRoutes, [&](const Route& each) {
    return each.method == request.method && each.level == level &&
           (each.selector.empty() || request.query.contains(each.selector));
  });
  if (route == kRoutes.end()) {
    return refuse(kNotImplemented, "godwit does not support this " + request.method + " request");
  }
  GODWIT_CHECK(check_supported(request, *route));
  return route->asked;
}

S3Result<ObjectName> parse_copy_source(std::string_view text) {
  if (text.contains("?versionId="))
    return refuse(kNotImplemented, "copying a specific version is not supported");
  GODWIT_TRY(const std::string path, decoded(text.substr(text.starts_with('/')), Plus::itself));
  ObjectName name = split_name(path);
  if (!name.bucket.empty() && !name.key.empty()) return name;
  return refuse(kInvalidArgument, "x-amz-copy-source is not BUCKET/KEY");
}

S3Result<Bytes> count_of(const Request& request, std::string_view name, Bytes otherwise) {
  const auto text = request.parameter(name);
  if (!text) return otherwise;
  if (const auto count = s3::to_size(*text)) return *count;
  return refuse(kInvalidArgument, "'" + std::string(name) + "' must be a non-negative integer");
}

std::optional<std::string> from_hex(std::string_view text) {
  if (text.size() % 2 != 0) return std::nullopt;
  std::string bytes(text.size() / 2, '\0');
  for (std::size_t i = 0; i < text.size(); i += 2) {
    const int high = hex_value(text[i]);
    const int low = hex_value(text[i + 1]);
    if (high < 0 || low < 0) return std::nullopt;
    bytes[i / 2] = static_cast<char>(high * 16 + low);
  }
  return bytes;
}

}  // namespace godwit::gateway
