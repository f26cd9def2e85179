#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/checksum.h"

namespace godwit {

/// An S3-style ETag that identifies the content: "MD5" for a single PUT, or "MD5(MD5 of part 1, MD5
/// of part 2, …)-PARTS" for a multipart upload.
struct ContentEtag {
  std::string_view md5_hex;  ///< lower case
  std::uint32_t parts = 0;   ///< 0 for a single PUT

  /// Returns nullopt if `etag` has neither form.
  [[nodiscard]] static std::optional<ContentEtag> parse(std::string_view etag);
};

/// ETag prefix of a local file that a power loss may have corrupted before the file was fsynced.
/// The size, time and metadata of such an object are unreliable too.
inline constexpr std::string_view kDoubtful = "doubtful-";
[[nodiscard]] inline bool is_doubtful(std::string_view etag) { return etag.starts_with(kDoubtful); }

/// Computes the multipart ETag from the parts' MD5s (32 hex digits each). Returns nullopt if any
/// MD5 is malformed.
[[nodiscard]] std::optional<std::string> compose_etag(std::span<const std::string> part_md5s);
struct PartInfo;
/// Computes the multipart ETag from parts whose ETags are their MD5s.
[[nodiscard]] std::optional<std::string> compose_etag(std::span<const PartInfo> parts);

}  // namespace godwit
