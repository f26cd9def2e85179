#pragma once

#include <map>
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
  /// True if the file was fsynced before it got its name, so a power loss cannot have damaged it.
  bool synced = false;
};

/// The attribute of a file that has, or had, several names (file_link.h). Holds encoded records.
struct LinkedRecords {
  std::string of_user_key;  ///< may be empty; follows the file if another program renames it
  std::map<std::string, std::string> of_internal_keys;
  // The file at the time of the link.
  std::uint64_t inode = 0;
  Bytes size = 0;
  WallTime modified{};

  /// Returns true if the file was edited in place. A restored backup has another inode instead.
  [[nodiscard]] bool is_edited(const FileStat& file) const {
    return inode == file.inode && (size != file.size || modified != file.modified);
  }
  [[nodiscard]] std::string encode() const;
  /// Returns nullopt for any other attribute.
  [[nodiscard]] static std::optional<LinkedRecords> decode(const std::string& packed);
};

inline constexpr const char* kAttribute = "user.godwit";

/// Serializes a file's metadata compactly. A 256-byte ext4 inode holds 64 bytes of an extended
/// attribute. A larger value needs an extra disk block, which slows every write and read.
[[nodiscard]] std::string encode(const Record& original);
/// Returns nullopt if `packed` is malformed or has an unknown format.
[[nodiscard]] std::optional<Record> decode(const std::string& packed);
/// Returns true if `record` has any metadata that needs to be stored with the file.
[[nodiscard]] bool worth_keeping(const Record& record);

/// Whether a power loss may have corrupted a file.
enum class Trust : std::uint8_t { sound, in_doubt };

/// Returns a file's ETag: the stored content hash if still valid, otherwise a string built from
/// size, mtime and inode. The prefix `kDoubtful` flags a file that a power loss may have damaged.
[[nodiscard]] std::string etag_of(const FileStat& stat, const Record* record,
                                  Trust trust = Trust::sound);

}  // namespace godwit::file
