#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "store/store.h"
#include "world/context.h"
#include "world/disk.h"

namespace godwit::transfer {

/// Returns a hash of a source and a target (objects or stores), for use in file names.
[[nodiscard]] std::string pair_name(const std::string& source, const std::string& target);

/// The state needed to resume an interrupted multipart copy.
struct UploadState {
  std::string source_etag;  ///< ETag of the source object being copied
  Bytes size = 0;
  Bytes part_size = 0;
  std::string metadata;  ///< hash (`fingerprint`) of the object metadata given to the upload
  std::string upload_id;
  std::vector<std::string> notes;  ///< opaque data that the target store needs to resume the upload
  /// MD5s of the parts that were hashed and verified during the transfer, by part number.
  std::map<std::uint32_t, std::string> part_md5s;
};

/// Returns a hash of `metadata`. A multipart upload keeps the metadata that it was created with, so
/// the upload cannot be resumed once the hash changes.
[[nodiscard]] std::string fingerprint(const Metadata& metadata);

/// Persists the state of one multipart copy, in a small file per source and target object. The list
/// of uploaded parts comes from the target.
///
/// Format: a line of JSON, then "NUMBER MD5" for each hashed part and "+ NOTE" for each of the
/// target's resume notes. A torn last line is ignored, and its part is sent again.
/// Use only on the event loop thread, with one Checkpoint per copy.
class Checkpoint {
 public:
  /// An empty `directory` disables checkpoints.
  Checkpoint(World& world, const std::string& directory, const std::string& source,
             const std::string& target);

  /// Returns the state left by an earlier run, or nullopt if the file is missing or damaged.
  [[nodiscard]] asio::awaitable<std::optional<UploadState>> load();
  /// Durably replaces the file with `state`.
  [[nodiscard]] Task<void> begin(const UploadState& state);
  /// Appends a part's MD5 to the file, without fsync. A line lost in a crash means a resent part.
  [[nodiscard]] Task<void> add_part(std::uint32_t number, const std::string& md5);
  /// Appends the resume state that the target store returned for a part. Does not fsync the file.
  [[nodiscard]] Task<void> add_notes(const std::vector<std::string>& notes);
  [[nodiscard]] Task<void> remove();

 private:
  [[nodiscard]] bool off() const { return directory_.empty(); }
  [[nodiscard]] Task<void> append(std::string lines);

  World& world_;
  std::string directory_;
  std::string path_;
  std::shared_ptr<File> file_;
  Bytes end_ = 0;
};

}  // namespace godwit::transfer
