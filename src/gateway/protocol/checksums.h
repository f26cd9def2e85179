#pragma once

#include <string_view>

#include "gateway/protocol/request.h"
#include "objects/protocol/xml.h"
#include "transfer/attributes.h"

/// Converts checksums from and to their headers and XML elements. Does no I/O.
namespace godwit::gateway {

using transfer::Attributes;
using transfer::ChecksumKind;

/// Returns the S3 name of an algorithm, such as "CRC32C".
[[nodiscard]] std::string_view checksum_name(ChecksumKind kind);
/// Returns "COMPOSITE" or "FULL_OBJECT".
[[nodiscard]] std::string_view checksum_type(const Attributes& checksum);

/// Parses an algorithm's name in any case, and a value of the form BASE64 or BASE64-PARTS.
/// Errors: NotImplemented for an unknown algorithm; BadDigest.
[[nodiscard]] S3Result<Attributes> parse_checksum(std::string_view name, std::string_view value);
/// Returns the checksum in an `x-amz-checksum-` header. For a trailer, returns only the kind.
/// Errors: see `parse_checksum`; InvalidRequest for several checksums.
[[nodiscard]] S3Result<Attributes> declared_checksum(const Request& request);
/// Parses `x-amz-checksum-algorithm`. Errors: NotImplemented.
[[nodiscard]] S3Result<ChecksumKind> requested_algorithm(const Request& request);
/// Returns whether `x-amz-checksum-type` is COMPOSITE, if present. Errors: InvalidRequest.
[[nodiscard]] S3Result<std::optional<bool>> requests_composite(const Request& request);
/// Returns the kind and type of checksum for a new upload. Errors: NotImplemented; InvalidRequest.
[[nodiscard]] S3Result<Attributes> upload_checksum(const Request& request);

// These functions add nothing if `checksum` has no digest. The type is for whole objects only.
void add_checksum(http::Headers& headers, const Attributes& checksum);
void add_checksum(XmlWriter& xml, const Attributes& checksum);
void add_checksum_type(http::Headers& headers, const Attributes& checksum);
void add_checksum_type(XmlWriter& xml, const Attributes& checksum);

}  // namespace godwit::gateway
