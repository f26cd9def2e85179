#include "gateway/object_headers.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"
#include "gateway/xml.h"
#include "http/server.h"
#include "objects/acl.h"
#include "objects/tags.h"
#include "store/objects.h"
#include "store/s3/s3_headers.h"
#include "store/s3/s3_xml.h"

namespace godwit::gateway {
namespace {

constexpr Bytes kMaxMetadataSize = 2 * kKiB;

/// Removes "aws-chunked" from a Content-Encoding, because the body is stored decoded.
std::string without_aws_chunked(std::string_view codings) {
  if (!codings.contains("aws-chunked")) return std::string(codings);
  std::string remaining;
  while (!codings.empty()) {
    const std::string_view coding = trim(take_until(codings, ','));
    if (coding != "aws-chunked") remaining.append(remaining.empty() ? "" : ",").append(coding);
  }
  return remaining;
}

S3Result<void> add_user_metadata(const Request& request, Metadata& metadata) {
  Bytes size = 0;
  for (const auto& [header, value] : request.headers.fields()) {
    if (!header.starts_with(s3::kUserPrefix)) continue;
    const std::string name = header.substr(s3::kUserPrefix.size());
    if (is_reserved_metadata(name)) {
      return refuse(kInvalidArgument, "metadata names that begin with 'godwit-' are reserved");
    }
    if (!http::is_field_name(name) || !http::is_field_value(value)) {
      return refuse(kInvalidArgument, fmt::format("'{}' cannot be sent as a header", header));
    }
    const auto [field, is_new] = metadata.user.try_emplace(name);
    field->second.append(is_new ? "" : ",").append(value);
    size += name.size() + value.size();
  }
  if (size > kMaxMetadataSize) return refuse(kMetadataTooLarge, "the metadata exceeds 2 KiB");
  return {};
}

}  // namespace

S3Result<Metadata> metadata_of(const Request& request) {
  Metadata metadata;
  for (const auto& [name, field] : s3::kFields) {
    metadata.*field = request.headers.find(name).value_or("");
  }
  metadata.storage_class.clear();  // each store uses its own storage class
  metadata.content_encoding = without_aws_chunked(metadata.content_encoding);
  GODWIT_CHECK(add_user_metadata(request, metadata));
  GODWIT_TRY(const Query tags, parse_query(request.headers.find("x-amz-tagging").value_or("")));
  metadata.tags.insert(tags.begin(), tags.end());
  GODWIT_CHECK(check_tags(metadata.tags, kMaxObjectTags));
  return metadata;
}

void add_object_headers(const ObjectInfo& object, const Request& request, http::Headers& response) {
  const Metadata& metadata = object.metadata;
  response.add("ETag", quoted(object.etag));
  response.add("Last-Modified", http::http_date(object.modified));
  response.add("Accept-Ranges", "bytes");
  for (const auto& [name, field] : s3::kFields) {
    if (field == &Metadata::storage_class) continue;
    std::string_view value = metadata.*field;
    if (field == &Metadata::content_type && value.empty()) value = "binary/octet-stream";
    if (!request.query.empty()) {
      value = request.parameter("response-" + std::string(name)).value_or(value);
    }
    if (!value.empty()) response.add(name, std::string(value));
  }
  for (const auto& [name, value] : metadata.user) {
    if (name != kAclMetadata) response.add(std::string(s3::kUserPrefix) + name, value);
  }
  if (!metadata.tags.empty()) {
    response.add("x-amz-tagging-count", std::to_string(metadata.tags.size()));
  }
}

bool matches_etag(std::string_view list, std::string_view etag) {
  while (!list.empty()) {
    const std::string_view item = trim(take_until(list, ','));
    if (item == "*" || s3::unquote(item.substr(item.starts_with("W/") ? 2 : 0)) == etag)
      return true;
  }
  return false;
}

ConditionResult evaluate_conditions(const http::Headers& request, std::string_view header_prefix,
                                    const ObjectInfo& object) {
  const auto header = [&](std::string_view name) {
    return header_prefix.empty() ? request.find(name)
                                 : request.find(std::string(header_prefix).append(name));
  };
  const auto time = [&](std::string_view name) {
    return s3::parse_http_date(header(name).value_or(""));
  };
  const WallTime modified = std::chrono::floor<std::chrono::seconds>(object.modified);
  if (const auto etags = header("if-match")) {
    if (!matches_etag(*etags, object.etag)) return ConditionResult::failed;
  } else if (modified > time("if-unmodified-since").value_or(modified)) {
    return ConditionResult::failed;
  }
  if (const auto etags = header("if-none-match")) {
    return matches_etag(*etags, object.etag) ? ConditionResult::not_modified : ConditionResult::met;
  }
  const auto since = time("if-modified-since");
  return since && modified <= *since ? ConditionResult::not_modified : ConditionResult::met;
}

}  // namespace godwit::gateway
