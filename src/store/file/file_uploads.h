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

/// The blocking implementation of multipart uploads. `.godwit/uploads/ID` holds a data file, with
/// each part at its offset, and a part list (file_parts.h). A part is valid once its line is
/// appended, after its data. Before a valid part is overwritten, another line invalidates it.
///
/// If the caller gives no offsets, all parts are assumed to have the size of the first to arrive. A
/// larger or repeated part gets its own file. `complete` copies misplaced parts inside the kernel;
/// with equal-sized parts, that is at most the last part. Thread-safe.
class Uploads {
 public:
  explicit Uploads(std::shared_ptr<const Tree> tree) : tree_(std::move(tree)) {}

  [[nodiscard]] const std::shared_ptr<DiskReserve>& reserve() const {
    return tree_->options().reserve;
  }

  struct OpenPart {
    std::shared_ptr<File> file;
    PartFile where;
    bool wants_md5 = false;
    SpaceUse use = SpaceUse::parts;
  };

  [[nodiscard]] Result<UploadId> create(const std::string& key, const PutOptions& options,
                                        std::uint64_t random) const;
  /// Opens the file that will receive a part. Errors: not_found for an unknown upload.
  [[nodiscard]] Result<OpenPart> begin_part(const UploadId& upload, PartPosition position,
                                            Bytes size);
  [[nodiscard]] Result<PartInfo> end_part(const UploadId& upload, const OpenPart& part);
  [[nodiscard]] Result<std::vector<PartInfo>> parts(const UploadId& upload) const;
  /// Assembles and publishes the object. The upload remains on failure.
  /// Errors: not_found; invalid_argument if `wanted` is not an ordered list of uploaded parts, or
  /// leaves gaps between explicit offsets; any from `Tree::commit`.
  [[nodiscard]] Result<PutResult> complete(const UploadId& upload, std::span<const PartInfo> wanted,
                                           const PutOptions& options);
  [[nodiscard]] Result<void> remove(const std::string& id) const;
  /// Lists open uploads. With an empty prefix, also lists the leftovers of interrupted puts and of
  /// half-created or half-removed uploads, using their path under the root as the key.
  [[nodiscard]] Result<std::vector<UploadId>> list(const std::string& prefix) const;

 private:
  enum class Sync : std::uint8_t { now, later };
  [[nodiscard]] std::string path_of(const std::string& id, std::string_view file) const;
  [[nodiscard]] std::string path_of(const std::string& id, const PartFile& part) const;
  [[nodiscard]] Result<PartList> read_list(const UploadId& upload) const;
  [[nodiscard]] Result<std::optional<Metadata>> read_metadata(const UploadId& upload) const;
  /// Appends a line to the part list and returns the line's offset.
  [[nodiscard]] Result<Bytes> add_line(const UploadId& upload, const std::string& line,
                                       Sync sync) const;
  [[nodiscard]] Result<PartFile> choose_location(const UploadId& upload, const PartList& list,
                                                 PartFile part) const;
  [[nodiscard]] Result<PutResult> assemble(const UploadId& upload, std::span<const PartInfo> wanted,
                                           const PutOptions& options);
  [[nodiscard]] bool has_open_writer(const std::string& id);
  [[nodiscard]] Result<void> gather(const UploadId& upload, const std::vector<PartFile>& parts,
                                    StagingFile& staged);
  [[nodiscard]] Result<void> describe(StagingFile& staged, const PutOptions& options,
                                      Bytes size) const;
  [[nodiscard]] Result<void> add_staged(std::vector<UploadId>& found) const;

  std::shared_ptr<const Tree> tree_;
  /// Serializes appends to part lists, and guards `writers_` and `completing_`.
  std::mutex lines_;
  /// Open writers of data files, by upload ID. A file still being written is never published.
  std::multimap<std::string, std::weak_ptr<File>> writers_;
  std::set<std::string> completing_;
};

}  // namespace godwit::file
