#pragma once

#include <array>
#include <string>
#include <string_view>
#include <utility>

#include "http/transport.h"
#include "store/s3/s3_config.h"
#include "store/store.h"

namespace godwit::s3 {

/// Headers of metadata, but for the user's own: the name in lower case, and where it is kept.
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

/// Adds what a new object is to be: metadata, tags, storage class, encryption.
void add_metadata(http::Headers& headers, const PutOptions& options, const Config& config);
/// Adds If-None-Match or If-Match.
void add_condition(http::Headers& headers, const PutOptions& options);
void add_condition(http::Headers& headers, const RemoveOptions& options);

/// What the head of an answer to GET or HEAD tells. `size` is the whole object's.
/// Failure: corrupted when there is no length, or no time of the last change.
[[nodiscard]] Result<ObjectInfo> read_info(const std::string& key, const http::Headers& headers);

/// A whole number of bytes in decimal digits, or nothing.
[[nodiscard]] std::optional<Bytes> to_size(std::string_view text);

/// How many tags the object has, as GET and HEAD tell.
[[nodiscard]] unsigned tag_count(const http::Headers& headers);

}  // namespace godwit::s3
