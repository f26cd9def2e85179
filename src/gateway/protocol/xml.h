#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/protocol/names.h"
#include "objects/protocol/xml.h"
#include "objects/uploads.h"
#include "store/store.h"

/// Reads and writes the XML documents of the S3 API. Does no I/O.
namespace godwit::gateway {

inline constexpr std::string_view kXmlDeclaration = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n";

[[nodiscard]] std::string error_document(const S3Error& error, std::string_view request_id);
/// Quotes an ETag for use in headers and XML.
[[nodiscard]] inline std::string quoted(const std::string& etag) { return '"' + etag + '"'; }

/// An object or a version to delete.
struct Deletion {
  std::string key;
  std::string version_id;  ///< empty: the current version
  // The conditions, as the client sent them.
  std::optional<std::string> etag;
  std::optional<std::string> size;
  std::optional<std::string> modified;
};
/// The body of a DeleteObjects request.
struct DeleteRequest {
  std::vector<Deletion> objects;  ///< 1 to 1,000
  bool is_quiet = false;
};
/// Parses a DeleteObjects body. Errors: MalformedXML.
[[nodiscard]] S3Result<DeleteRequest> parse_deletions(std::string_view xml);

inline constexpr std::uint32_t kMaxPartNumber = 10'000;
/// Parses a CompleteMultipartUpload body into part numbers, ETags and checksums.
/// Errors: MalformedXML, InvalidPartOrder; see `parse_checksum`.
[[nodiscard]] S3Result<Completion> parse_completion(std::string_view xml);

}  // namespace godwit::gateway
