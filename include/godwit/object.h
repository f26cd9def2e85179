#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "godwit/units.h"

namespace godwit {

/// The metadata that a writer attaches to an object. An empty string means an absent field.
struct Metadata {
  std::string content_type = {};
  std::string cache_control = {};
  std::string content_disposition = {};
  std::string content_encoding = {};
  std::string content_language = {};
  std::string expires = {};                      ///< an HTTP date, stored verbatim
  std::string storage_class = {};                ///< store-specific; not compared between stores
  std::map<std::string, std::string> user = {};  ///< names in lower case
  std::map<std::string, std::string> tags = {};

  bool operator==(const Metadata&) const = default;
};

/// The Unix permissions and ownership of a file.
struct Permissions {
  std::uint32_t mode = 0;  ///< for example 0640
  std::uint32_t owner = 0;
  std::uint32_t group = 0;

  bool operator==(const Permissions&) const = default;
};

struct ByteRange {
  Bytes offset = 0;
  Bytes size = 0;  ///< > 0
};

/// One entry of a listing: the attributes that a store returns without a per-object request.
struct ListEntry {
  std::string key;
  Bytes size = 0;
  std::string etag;  ///< unquoted; empty if the listing has no ETags
  WallTime modified{};
  /// True for a common prefix in a delimited listing: `key` ends in '/' and the rest is empty.
  bool is_prefix = false;
  /// The time of the last change to content or attributes, which users cannot set (like ctime).
  /// Reported only by stores where users can set `modified`; otherwise 0.
  WallTime changed{};
  std::string label = {};  ///< see ObjectInfo::label
  /// The storage class that a group's S3 clients see. Empty for STANDARD.
  std::string storage_class = {};

  bool operator==(const ListEntry&) const = default;
};

/// All attributes of one object.
struct ObjectInfo {
  std::string key;
  Bytes size = 0;
  /// Opaque version token, unquoted. For one key, equal ETags imply equal bytes. If the store has
  /// `etag_is_md5`, an ETag in MD5 format is the MD5 of the body, and one in "MD5-PARTS" format is
  /// the MD5 of the parts' MD5s.
  std::string etag;
  WallTime modified{};
  Metadata metadata;
  std::optional<Permissions> permissions;  ///< files only
  std::optional<std::uint32_t> parts;      ///< part count of a multipart object, if reported
  /// The size of every part except the last, or 0 if the sizes differ. `head` sets this field for a
  /// multipart object if the store reports part sizes, which may cost an extra request.
  std::optional<Bytes> part_size;
  /// Identifies the version in a bucket with S3 versioning, and is otherwise empty. Opaque.
  std::string label = {};
  /// The checksums and part sizes that an S3 client has stored with the object. Opaque.
  std::string attributes = {};
};

}  // namespace godwit
