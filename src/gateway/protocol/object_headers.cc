#include "gateway/protocol/object_headers.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/text.h"
#include "gateway/protocol/xml.h"
#include "http/server.h"
#include "objects/encryption.h"
#include "objects/tags.h"
#include "store/objects.h"
#include "store/s3/s3_headers.h"
#include "store/s3/s3_xml.h"
#include "store/tiers.h"

namespace godwit::gateway {
namespace {

constexpr Bytes kMaxMetadataSize = 2 * kKiB;

/// Removes "aws-chunked" from a Content-Encoding, because the body is stored decoded.
std::string without_aws_chunked(std::string_view codings) {
  if (!codings.contains("aws-chunked")) return std::string(codings);
  std::string remaining;
  while (!codings.empty()) {
    const std::string_view coding = take_until(codings, ',');
    if (trim(coding) == "aws-chunked") continue;
    remaining.append(remaining.empty() ? "" : ",").append(coding);
  }
  return std::string(trim(remaining));
}

S3Result<void> add_user_metadata(const Request& request, Metadata& metadata) {
  Bytes size = 0;
  for (const auto& [header, value] : request.headers.fields()) {
    if (!header.starts_with(s3::kUserPrefix)) continue;
    const std::string name = header.substr(s3::kUserPrefix.size());
    if (name == kEnvelopeMetadata) return ciphertext_uploaded();
    if (is_reserved_metadata(name)) continue;
    if (!http::is_field_name(name) || !http::is_field_value(value)) {
      return refuse(kInvalidArgument, fmt::format("'{}' cannot be sent as a header", header));
    }
    metadata.user[name] = value;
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
  GODWIT_CHECK(apply_storage_class(request, metadata));
  metadata.content_encoding = without_aws_chunked(metadata.content_encoding);
  GODWIT_CHECK(add_user_metadata(request, metadata));
  GODWIT_TRY(const Query tags, parse_query(request.headers.find("x-amz-tagging").value_or("")));
  metadata.tags.insert(tags.begin(), tags.end());
  GODWIT_CHECK(check_tags(metadata.tags, kMaxObjectTags));
  return metadata;
}

S3Result<void> apply_storage_class(const Request& request, Metadata& metadata) {
  const std::string_view name =
      request.headers.find("x-amz-storage-class").value_or(kStorageClasses.front());
  if (std::ranges::count(kStorageClasses, name) == 0) {
    return refuse(
        S3Code{400, "InvalidStorageClass"},
        fmt::format("the storage class must be one of {}", fmt::join(kStorageClasses, ", ")));
  }
  metadata.storage_class.clear();
  metadata.user.erase(kClassMetadata);
  if (name != kStorageClasses.front()) metadata.user[kClassMetadata] = name;
  return {};
}

std::string_view storage_class_of(const Metadata& metadata) {
  const auto label = metadata.user.find(kClassMetadata);
  return label == metadata.user.end() ? kStorageClasses.front() : std::string_view(label->second);
}

std::string_view storage_class_of(const ListEntry& entry) {
  return entry.storage_class.empty() ? kStorageClasses.front() : entry.storage_class;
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
    if (name == kClassMetadata) response.add("x-amz-storage-class", value);
    if (!is_reserved_metadata(name)) response.add(std::string(s3::kUserPrefix) + name, value);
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
