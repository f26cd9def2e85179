#pragma once

#include <atomic>
#include <optional>
#include <string>

#include "store/file/file_metadata.h"
#include "world/disk.h"

namespace godwit::file {

/// Which files get a copy of their metadata.
enum class MetadataCopies : std::uint8_t { of_sidecars, all };

/// Where the original of a file's metadata is stored. See file_records.h.
enum class RecordPlace : std::uint8_t { attribute, sidecar };

/// Keeps a copy of each file's `Record` in a plain file that is named after the key alone. The copy
/// takes the original's place if a tool such as `tar` has dropped the extended attributes, or if
/// the inode numbers have changed, as they do at each mount of exFAT.
///
/// A copy is written after its file is published, and is never fsynced. A copy counts only if its
/// checksum is right and its size matches the file, as well as either its mtime or its fingerprint,
/// a hash of the content that survives `cp -r`. The fingerprint covers only the ends of a large
/// file. Such a file keeps its metadata but gets a new ETag, like a file that was edited in place.
///
/// The copy of an attribute also has an attribute of its own, and is ignored for as long as that
/// attribute survives: a file without metadata then comes from another program.
/// Thread-safe; all calls block.
class RecordCopies {
 public:
  /// `root` is the store's directory.
  RecordCopies(Disk& disk, const std::string& root, MetadataCopies wanted);

  /// Returns the metadata of a file whose original metadata was not found, or nullopt.
  [[nodiscard]] Result<std::optional<Record>> read(const std::string& key,
                                                   const FileStat& file) const;
  /// The file that a new copy describes.
  struct Described {
    File& file;
    std::optional<ByteSpan> content = {};  ///< all of the file, if that is in memory
    bool is_replacement = false;           ///< the key probably has a copy already
  };
  /// Replaces the copy for `key`. A failure leaves no valid copy, and must not fail the put.
  void replace(const std::string& key, Record record, RecordPlace original,
               const Described& data) const;
  void remove(const std::string& key) const;

 private:
  [[nodiscard]] bool may_exist() const;
  [[nodiscard]] std::string path_of(const std::string& key) const;
  [[nodiscard]] Result<void> write(const std::string& path, const std::string& text,
                                   RecordPlace original) const;

  Disk& disk_;
  std::string root_;
  std::string directory_;
  MetadataCopies wanted_;
  mutable std::atomic<bool> has_looked_ = false;
  mutable std::atomic<bool> has_directory_ = false;
};

}  // namespace godwit::file
