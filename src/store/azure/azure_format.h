#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "http/transport.h"
#include "store/store.h"

/// How an object is represented as a blob. This format is persistent; see README.md.
/// All functions are thread-safe.
namespace godwit::azure {

/// The metadata name of a `PartsEtag`.
inline constexpr std::string_view kPartsEtagName = "_godwit_etag";

/// The S3 ETag of a multipart object, which Azure cannot compute.
struct PartsEtag {
  std::string etag;
  Bytes size = 0;       ///< reveals a program that has replaced the content but not the metadata
  Bytes part_size = 0;  ///< as in ObjectInfo

  [[nodiscard]] std::string to_text() const;
  /// Returns nullopt unless `text` is well-formed and describes a blob of `blob_size` bytes.
  [[nodiscard]] static std::optional<PartsEtag> parse(std::string_view text, Bytes blob_size);
};

/// Returns an object's ETag: that of its parts, else its MD5 in hexadecimal, else Azure's ETag.
[[nodiscard]] std::string etag_of(const std::optional<PartsEtag>& parts,
                                  std::string_view md5_base64, std::string_view native_etag);

/// Checks that Azure stores a blob under exactly this name, and lists the name in bytewise order.
/// The result for a name must never change. Errors: invalid_argument.
[[nodiscard]] Result<void> check_name(std::string_view name);

/// Returns the headers that set the properties and metadata of a new blob.
/// Errors: invalid_argument if the metadata exceeds Azure's limit.
[[nodiscard]] Result<http::Headers> metadata_headers(const PutOptions& options);

/// Parses a response to Get Blob or Get Blob Properties. Errors: corrupted.
[[nodiscard]] Result<ObjectInfo> read_blob_info(const std::string& key,
                                                const http::Response& response);

}  // namespace godwit::azure
