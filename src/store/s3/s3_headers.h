#pragma once

#include <array>
#include <string>
#include <string_view>
#include <utility>

#include "http/transport.h"
#include "store/s3/s3_config.h"
#include "store/store.h"

namespace godwit::s3 {

/// The standard metadata headers, in lower case, and their fields in `Metadata`.
inline constexpr std::array<std::pair<std::string_view, std::string Metadata::*>, 7> kFields = {{
    {"content-type", &Metadata::content_type},
    {"cache-control", &Metadata::cache_control},
    {"content-disposition", &Metadata::content_disposition},
    {"content-encoding", &Metadata::content_encoding},
    {"content-language", &Metadata::content_language},
    {"expires", &Metadata::expires},
    {"x-amz-storage-class", &Metadata::storage_class},
}};
inline constexpr std::string_view kUserPrefix = "x-amz-meta-";

/// Adds the headers for a new object: metadata, tags, storage class and encryption.
void add_metadata(http::Headers& headers, const PutOptions& options, const Config& config);
/// Adds If-None-Match or If-Match.
void add_condition(http::Headers& headers, const PutOptions& options);
void add_condition(http::Headers& headers, const RemoveOptions& options);

/// Parses the headers of a GET or HEAD response. `size` is the size of the whole object.
/// Errors: corrupted if the length or Last-Modified is missing.
[[nodiscard]] Result<ObjectInfo> read_info(const std::string& key, const http::Headers& headers);

/// Formats the value of `kModifiedMetadata`.
[[nodiscard]] std::string mtime_text(WallTime time);

/// Parses a decimal byte count. Returns nullopt if `text` is malformed.
[[nodiscard]] std::optional<Bytes> to_size(std::string_view text);

/// Returns the object's tag count from a GET or HEAD response.
[[nodiscard]] unsigned tag_count(const http::Headers& headers);

}  // namespace godwit::s3
