#pragma once

#include <array>
#include <map>
#include <mutex>
#include <span>
#include <string>
#include <vector>

#include "store/rocksdb/objects.h"

namespace godwit::rocks {

/// Stores multipart uploads as rows. Each part has a header, and its body becomes part of the
/// object without being copied. An unknown upload is not_found. All calls block. Thread-safe.
class Uploads {
 public:
  Uploads(kv::Database& database, Bodies& bodies, Objects& objects)
      : database_(database), bodies_(bodies), objects_(objects) {}

  [[nodiscard]] Result<void> create(const std::string& id, const UploadRow& upload);
  [[nodiscard]] Result<UploadRow> find(const UploadId& upload) const;
  /// Commits `pending` as part `number`, replacing any earlier version of the part.
  [[nodiscard]] Result<PartInfo> commit(const UploadId& upload, std::uint32_t number,
                                        PendingBody& pending, const HeaderDefaults& defaults);
  [[nodiscard]] Result<std::vector<PartInfo>> parts(const UploadId& upload) const;
  [[nodiscard]] Result<PutResult> complete(const UploadId& upload, std::span<const PartInfo> wanted,
                                           const PutOptions& options,
                                           const HeaderDefaults& defaults);
  /// Aborts an upload. Succeeds if the upload does not exist.
  [[nodiscard]] Result<void> remove(const UploadId& upload);
  /// Lists the open uploads for keys that start with `prefix`.
  [[nodiscard]] Result<std::vector<UploadId>> list(const std::string& prefix) const;

 private:
  using PartHeaders = std::map<std::uint32_t, Header>;
  static constexpr std::size_t kStripes = 64;
  [[nodiscard]] std::mutex& lock_of(const std::string& id);
  [[nodiscard]] Result<PartHeaders> read_parts(const std::string& id) const;
  /// Returns the changes that erase an upload's rows and release the bodies of the `unowned` parts.
  static Objects::PendingChanges removal_of(const std::string& id, const PartHeaders& unowned);

  kv::Database& database_;
  Bodies& bodies_;
  Objects& objects_;
  std::array<std::mutex, kStripes> locks_;
};

}  // namespace godwit::rocks
