#pragma once

#include <atomic>
#include <optional>
#include <string>

#include "store/file/file_metadata.h"
#include "store/file/file_record_copies.h"
#include "world/disk.h"

namespace godwit::file {

/// The existing name of a file that gets another name.
struct LinkSource {
  std::string key;
  FileStat stat;
  std::optional<Record> record;
  /// The encoded records of the file's further internal names, apart from the new name.
  std::map<std::string, std::string> others = {};
  bool has_unknown_names = false;
};

/// Stores each file's `Record` in an extended attribute. Falls back to a sidecar file under
/// `.godwit/meta` if the file system has no extended attributes or the record does not fit.
///
/// A sidecar is named after the key and inode and contains the size and mtime, so it describes one
/// version of the file. The sidecar is written before that version is published, and the previous
/// sidecar is removed afterwards. A crash in between leaves at most an orphaned sidecar.
/// Thread-safe; all calls block.
class Records {
 public:
  /// `root` is the store's directory. The folders below `.godwit/` are created when needed.
  Records(Disk& disk, const std::string& root, MetadataCopies copies);

  [[nodiscard]] const RecordCopies& copies() const { return copies_; }

  /// Returns the file's metadata, from the extended attribute `attribute`, a sidecar file or a
  /// copy, or nullopt if there is none. An unreadable sidecar file is an error.
  [[nodiscard]] Result<std::optional<Record>> read(
      const std::string& key, const FileStat& file,
      const std::optional<std::string>& attribute) const;
  /// Stores a file's metadata. With `durable`, fsyncs any sidecar file, but the caller must sync
  /// the sidecar directory. Errors: no_space; invalid_argument if the metadata exceeds 64 KiB.
  [[nodiscard]] Result<RecordPlace> write(File& file, const std::string& key, const FileStat& stat,
                                          const Record& record, bool durable) const;
  /// Stores the records of `source` and of its new link `key` in the file's attribute, atomically.
  /// Returns false, and changes nothing, if the records need sidecars instead.
  [[nodiscard]] Result<bool> write_linked(File& file, const LinkSource& source,
                                          const std::string& key, const Record& record) const;
  /// Like a durable `write`, for a hard link: always uses a sidecar, and leaves the file unchanged.
  [[nodiscard]] Result<void> write_for_link(const std::string& key, const FileStat& stat,
                                            const Record& record) const;
  /// Gives the file `key` a sidecar with `record`, unless it has one, and a copy of that sidecar.
  /// The caller must sync the sidecar directory.
  [[nodiscard]] Result<void> ensure_sidecar(File& data, const std::string& key,
                                            const FileStat& stat, const Record& record) const;
  /// Removes the record from the file's extended attribute, so that only sidecars describe the
  /// file.
  [[nodiscard]] static Result<void> clear_attribute(File& file);
  /// Removes the sidecar metadata file, if any, of the version of `key` with this inode.
  void forget(const std::string& key, std::uint64_t inode) const;
  /// Returns true if any file may have its metadata in a sidecar file instead of an attribute.
  [[nodiscard]] bool has_sidecars() const;

 private:
  [[nodiscard]] Result<std::optional<Record>> read_single(
      const std::string& key, const FileStat& file,
      const std::optional<std::string>& attribute) const;
  [[nodiscard]] Result<std::optional<Record>> read_sidecar(const std::string& key,
                                                           const FileStat& file) const;
  [[nodiscard]] std::string sidecar(const std::string& key, std::uint64_t inode) const;
  [[nodiscard]] Result<void> write_sidecar(const std::string& path, const std::string& text,
                                           bool durable) const;

  Disk& disk_;
  std::string directory_;
  RecordCopies copies_;
  enum class Sidecars : std::uint8_t { unknown, none, some };
  mutable std::atomic<Sidecars> sidecars_ = Sidecars::unknown;
};

}  // namespace godwit::file
