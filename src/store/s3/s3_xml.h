#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/store.h"

namespace godwit::s3 {

/// One page of ListObjects or ListObjectsV2. Keys include the store's prefix.
struct ListPage {
  std::vector<ListEntry> entries;  ///< objects and common prefixes, in key order
  bool truncated = false;
  std::string next_token;   ///< V2 only
  std::string next_marker;  ///< set only by ListObjects V1, and only with a delimiter
};

/// Parses a listing page. Errors: corrupted if the XML is malformed or truncated, or an entry has
/// no key, size or time. A damaged page must never pass for a short listing.
[[nodiscard]] Result<ListPage> parse_list_page(std::string_view xml);

struct PartsPage {
  std::vector<PartInfo> parts;
  bool truncated = false;
  std::string next_marker;
};
/// Parses a ListParts response. Errors: corrupted.
[[nodiscard]] Result<PartsPage> parse_parts_page(std::string_view xml);

struct UploadsPage {
  std::vector<UploadId> uploads;
  bool truncated = false;
  std::string next_key;
  std::string next_upload;
};
/// Parses a ListMultipartUploads response. Errors: corrupted.
[[nodiscard]] Result<UploadsPage> parse_uploads_page(std::string_view xml);

/// Parses a ListBuckets response into names and creation times. Errors: corrupted, also if the
/// response is only the first page.
[[nodiscard]] Result<std::map<std::string, WallTime>> parse_bucket_list(std::string_view xml);

/// Parses a ListObjectVersions response. Returns the IDs of the noncurrent versions of `key`, and
/// then those of its delete markers, unless the page may omit a version. Errors: corrupted.
[[nodiscard]] Result<std::vector<std::string>> parse_dead_versions(std::string_view xml,
                                                                   std::string_view key);

/// Returns the text of the first element named `element`, at any depth, or "" if there is none.
[[nodiscard]] std::string find_text(std::string_view xml, std::string_view element);
/// Returns the name of the root element, or "" if the input is not XML.
[[nodiscard]] std::string_view root_name(std::string_view xml);

struct RemoveError {
  std::string key;
  std::string code;
  std::string message;
};
/// Parses a DeleteObjects response and returns the failed keys. Errors: corrupted.
[[nodiscard]] Result<std::vector<RemoveError>> parse_remove_response(std::string_view xml);

/// Returns true if XML 1.0 can represent `key`. Most control characters cannot be represented.
[[nodiscard]] bool fits_xml(std::string_view key);
/// Builds a DeleteObjects request. Every key must satisfy `fits_xml`.
[[nodiscard]] std::string remove_request(const std::string& prefix,
                                         std::span<const std::string> keys);
[[nodiscard]] std::string complete_request(std::span<const PartInfo> parts);

/// Parses a GetObjectTagging response. Errors: corrupted.
[[nodiscard]] Result<std::map<std::string, std::string>> parse_tags(std::string_view xml);

/// Parses a time such as "2026-11-21T05:31:10.123Z".
[[nodiscard]] std::optional<WallTime> parse_timestamp(std::string_view text);
/// Parses a time such as "Sat, 21 Nov 2026 05:31:10 GMT" (RFC 9110 §5.6.7).
[[nodiscard]] std::optional<WallTime> parse_http_date(std::string_view text);

/// Removes the quotes around an ETag.
[[nodiscard]] std::string unquote(std::string_view etag);

}  // namespace godwit::s3
