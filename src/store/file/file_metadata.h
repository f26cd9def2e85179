#pragma once

#include <optional>
#include <string>

#include "store/object.h"
#include "world/disk.h"

namespace godwit::file {

/// Object attributes that a plain file cannot hold. file_records.h describes where they are stored.
struct Record {
  Metadata metadata;
  /// The content ETag verified by the writer, with the file's size and mtime at that point. The
  /// ETag is valid only while size and mtime still match.
  std::string content_etag;
  Bytes size = 0;
  WallTime modified{};
  /// True if this version was fully durable before it was linked into place.
  bool synced = false;
};

inline constexpr const char* kAttribute = "user.godwit";

/// Encodes a record compactly. A 256-byte ext4 inode holds 64 bytes of the attribute. A larger
/// record needs an extra block, which every write and every attribute read has to access.
[[nodiscard]] std::string encode(const Record& record);
/// Returns nullopt if `packed` is malformed or has an unknown format.
[[nodiscard]] std::optional<Record> decode(const std::string& packed);
/// Returns true if the record has any content to store.
[[nodiscard]] bool worth_keeping(const Record& record);

/// Whether a power loss may have corrupted a file.
enum class Trust : std::uint8_t { sound, in_doubt };

/// Returns a file's ETag: the recorded content ETag if still valid, otherwise a token built from
/// size, mtime and inode. A file that is in doubt gets such a token prefixed with `kDoubtful`.
[[nodiscard]] std::string etag_of(const FileStat& stat, const Record* record,
                                  Trust trust = Trust::sound);

}  // namespace godwit::file
