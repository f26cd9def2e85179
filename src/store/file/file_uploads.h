#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "store/file/file_parts.h"
#include "store/file/file_tree.h"

namespace godwit::file {

/// The blocking work of uploads in parts: a directory `.godwit/uploads/ID` with the data, each part
/// at its offset, and a list of the parts (file_parts.h). A part counts once its line is written,
/// after its data; before a part that counts is written over, a line says that it no longer does.
///
/// Where nobody tells the offsets they are guessed: all parts are as large as the first one that
/// comes. A part that is larger, or comes again, gets a file of its own. `complete` copies what is
/// not in its place, inside the kernel: with parts of one size that is nothing, or the last one.
/// Thread-safe.
class Uploads {
 public:
  explicit Uploads(std::shared_ptr<const Tree> tree) : tree_(std::move(tree)) {}

  /// A part that is being written.
  struct OpenPart {
    std::shared_ptr<File> file;
    PartFile where;
    bool wants_md5 = false;
  };

  [[nodiscard]] Result<UploadId> create(const std::string& key, const PutOptions& options,
                                        std::uint64_t random) const;
  /// Failure: not_found for an unknown upload.
  [[nodiscard]] Result<OpenPart> begin_part(const UploadId& upload, PartPlace place, Bytes size);
  [[nodiscard]] Result<PartInfo> end_part(const UploadId& upload, const OpenPart& part);
  [[nodiscard]] Result<std::vector<PartInfo>> parts(const UploadId& upload) const;
  /// Failure: not_found; invalid_argument when `wanted` are not, in order, parts that arrived, or
  /// leave gaps between offsets that were told; of Tree::commit. The upload stays unless it
  /// succeeds.
  [[nodiscard]] Result<PutResult> complete(const UploadId& upload, std::span<const PartInfo> wanted,
                                           const PutOptions& options);
  [[nodiscard]] Result<void> remove(const std::string& id) const;
  /// Without a prefix also the staged uploads of puts that were killed, and what is left of uploads
  /// whose creation or removal was: their "key" is their path below the root.
  [[nodiscard]] Result<std::vector<UploadId>> list(const std::string& prefix) const;

 private:
  enum class Sync : std::uint8_t { now, later };
  [[nodiscard]] std::string path_of(const std::string& id, std::string_view file) const;
  [[nodiscard]] std::string path_of(const std::string& id, const PartFile& part) const;
  [[nodiscard]] Result<PartList> read_list(const UploadId& upload) const;
  [[nodiscard]] Result<std::optional<Metadata>> read_metadata(const UploadId& upload) const;
  /// Says where the line begins.
  [[nodiscard]] Result<Bytes> add_line(const UploadId& upload, const std::string& line,
                                       Sync sync) const;
  [[nodiscard]] Result<PartFile> guess_place(const UploadId& upload, const PartList& list,
                                             PartFile part) const;
  [[nodiscard]] Result<PutResult> put_together(const UploadId& upload,
                                               std::span<const PartInfo> wanted,
                                               const PutOptions& options);
  [[nodiscard]] bool is_written(const std::string& id);
  [[nodiscard]] Result<void> gather(const UploadId& upload, const std::vector<PartFile>& parts,
                                    StagedUpload& staged);
  [[nodiscard]] Result<void> describe(StagedUpload& staged, const PutOptions& options,
                                      Bytes size) const;
  [[nodiscard]] Result<void> add_staged(std::vector<UploadId>& found) const;

  std::shared_ptr<const Tree> tree_;
  /// Lines are added to lists of parts one at a time. Guards the two below too.
  std::mutex lines_;
  /// By upload: who writes a part at a guessed offset of its data. Those must not become an object.
  std::multimap<std::string, std::weak_ptr<File>> writers_;
  std::set<std::string> completing_;
};

}  // namespace godwit::file
