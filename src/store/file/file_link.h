#pragma once

#include <mutex>
#include <set>

#include "store/file/file_tree.h"

namespace godwit::file {

/// When a link takes the place of a copy.
enum class Linking : std::uint8_t {
  /// Unless another program could change the file later, through a descriptor or a link of its own.
  if_private,
  always  ///< on a full disk
};

/// Moves versions by hard links. The attribute of a linked file has a record for each name, and is
/// durable before the new name exists.
///
/// A user's key shares the file only while the version is current, when an edit in place would
/// destroy the version anyway. If such an edit changes the size, or the file is still shared, the
/// other names have no metadata, so the group replaces them. Thread-safe; `link` blocks.
class Linker {
 public:
  explicit Linker(std::shared_ptr<const Tree> tree) : tree_(std::move(tree)) {}

  /// Returns true if a copy moves a version between its key and one of godwit's own names.
  [[nodiscard]] static bool applies(std::string_view from, std::string_view to);

  /// Publishes the file `source.key` as `key` too, with the metadata that `source` selects and its
  /// own mtime. REQUIRES: `applies`. Errors: unsupported if the caller should copy instead;
  /// precondition_failed if the source's ETag differs; as for `Tree::open` and `Tree::commit`.
  [[nodiscard]] Result<PutResult> link(const CopySource& source, const std::string& key,
                                       PutOptions options, Linking linking, std::uint64_t random);

 private:
  /// Keeps other calls from rewriting the file's attribute. Returns null if the file is busy.
  [[nodiscard]] std::shared_ptr<void> try_lock(std::uint64_t inode);
  [[nodiscard]] Result<bool> is_private(const OpenedFile& opened, const LinkSource& source);

  std::shared_ptr<const Tree> tree_;
  std::atomic<std::uint64_t> device_with_links_ = 0;
  std::mutex mutex_;
  std::set<std::uint64_t> busy_;
};

/// Stores the record of the link `key`, and keeps that of its source. The caller syncs the file,
/// and the directory of any sidecar.
[[nodiscard]] Result<RecordPlace> describe_link(const Tree& tree, const StagingFile& staged,
                                                const std::string& key, const Record& record);

}  // namespace godwit::file
