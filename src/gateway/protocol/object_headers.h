#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "gateway/protocol/request.h"
#include "godwit/object.h"

/// Conversion between HTTP headers and object metadata, ranges and conditions. Does no I/O.
namespace godwit::gateway {

/// Extracts a new object's metadata. Drops reserved "godwit-" names, which tools pass on from
/// godwit's own copies. Errors: MetadataTooLarge; InvalidArgument; InvalidTag; InvalidStorageClass.
[[nodiscard]] S3Result<Metadata> metadata_of(const Request& request);

/// Replaces the storage class in `metadata` by that of the request. The class is only a label: each
/// store uses its own class. Errors: InvalidStorageClass.
[[nodiscard]] S3Result<void> apply_storage_class(const Request& request, Metadata& metadata);
/// Returns the label that `apply_storage_class` has set.
[[nodiscard]] std::string_view storage_class_of(const Metadata& metadata);
[[nodiscard]] std::string_view storage_class_of(const ListEntry& entry);

/// Adds the object's headers to a GET or HEAD response, applying `response-*` query overrides.
void add_object_headers(const ObjectInfo& object, const Request& request, http::Headers& response);

/// Returns true if an `If-Match` or `If-None-Match` value matches `etag`.
[[nodiscard]] bool matches_etag(std::string_view list, std::string_view etag);

enum class ConditionResult : std::uint8_t { met, not_modified, failed };
/// Evaluates the ETag and date preconditions (RFC 9110 §13.2.2). `header_prefix` precedes each
/// header name, such as "x-amz-copy-source-".
[[nodiscard]] ConditionResult evaluate_conditions(const http::Headers& request,
                                                  std::string_view header_prefix,
                                                  const ObjectInfo& object);

}  // namespace godwit::gateway
