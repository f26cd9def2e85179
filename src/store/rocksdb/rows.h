#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/object.h"
#include "world/time.h"

/// The row keys of a `rocksdb:` store, and their values:
///   v              the format version
///   n              an exclusive upper bound on the body numbers in use
///   o KEY          an object's header
///   c NUMBER INDEX a chunk of a body
///   d NUMBER       marks a body without an owner (uncommitted or replaced)
///   s NUMBER       how many objects share the extents that begin with this body, if several do
///   u ID           a multipart upload
///   p ID / PART    a part's header
/// Numbers are big-endian, so that rows sort numerically.
namespace godwit::rocks {

/// Size of the chunks that hold object data. Compared with 256 KiB, writes used a third more CPU
/// with 64 KiB chunks, and a fifth less CPU but twice the memory with 512 KiB chunks.
inline constexpr Bytes kChunk = 256 * kKiB;

inline constexpr const char* kFormatRow = "v";
inline constexpr const char* kFormat = "godwit rocksdb store 2";
inline constexpr const char* kNumbersRow = "n";
inline constexpr const char* kObjects = "o";
inline constexpr const char* kUnowned = "d";
inline constexpr const char* kUploads = "u";

/// A sequence of chunks that share a body number. All chunks except the last are full.
struct Extent {
  std::uint64_t number = 0;
  Bytes size = 0;
  bool operator==(const Extent&) const = default;
};

/// An object's attributes. Its content is the concatenation of `extents`.
struct Header {
  Bytes size = 0;
  WallTime modified{};
  std::string etag;
  std::vector<Extent> extents;
  Metadata metadata;
};

struct UploadRow {
  std::string key;
  WallTime started{};
  std::optional<Metadata> like_s3 = {};  ///< with S3 semantics: metadata given to `create`
};

[[nodiscard]] std::string object_row(std::string_view key);
[[nodiscard]] std::string chunk_row(std::uint64_t number, std::uint32_t index);
[[nodiscard]] std::string unowned_row(std::uint64_t number);
[[nodiscard]] std::string owners_row(std::uint64_t number);
[[nodiscard]] std::string upload_row(std::string_view id);
/// Returns the key prefix of an upload's part rows.
[[nodiscard]] std::string part_rows(std::string_view id);
[[nodiscard]] std::string part_row(std::string_view id, std::uint32_t number);

/// Extract the trailing number from a row key, which must be of the matching type.
[[nodiscard]] std::uint64_t number_of_unowned(std::string_view row);
[[nodiscard]] std::uint32_t number_of_part(std::string_view row);

[[nodiscard]] std::string encode(const Header& header);
[[nodiscard]] std::string encode(const UploadRow& upload);
[[nodiscard]] std::string encode_number(std::uint64_t number);
/// The decoders fail with corrupted on malformed input.
[[nodiscard]] Result<Header> decode_header(std::string_view row);
[[nodiscard]] Result<UploadRow> decode_upload(std::string_view row);
[[nodiscard]] Result<std::uint64_t> decode_number(std::string_view row);

}  // namespace godwit::rocks
