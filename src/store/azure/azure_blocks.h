#pragma once

#include <string>

#include "store/azure/azure_client.h"

namespace godwit::azure {

/// Uploads in blocks, which stay invisible until Put Block List commits them.
///
/// Azure has no uploads, only the uncommitted blocks of each blob. An upload is therefore a small
/// blob, the *record*, whose body is the name of the future blob and which has that blob's
/// metadata. A part is a run of blocks. A block's ID names its upload, part, attempt and position,
/// and the ID of a part's last block ends in the part's MD5:
///
///   UPLOAD 0001 ATTEMPT 00 --------------------------------
///   UPLOAD 0001 ATTEMPT 01 900150983cd24fb0d6963f7d28e17f72
///
/// Any process can thus list the parts with one request. Each block is buffered, so that the
/// service can verify its MD5.
class BlockUploads final : public Multipart {
 public:
  /// `store` names the store in errors. Both arguments must outlive this object.
  BlockUploads(const Store& store, Client& client) : store_(store), client_(client) {}

  /// Implements `Store::put` with blocks, and without a record.
  [[nodiscard]] Task<PutResult> put(const Context& context, std::string blob, Upload upload,
                                    const PutOptions& options);

  Task<UploadId> create(const Context& context, const std::string& key,
                        const PutOptions& options) override;
  Task<PartInfo> put_part(const Context& context, const UploadId& upload, PartPosition position,
                          Upload part) override;
  Task<PartInfo> copy_part(const Context& context, const UploadId& upload, PartPosition position,
                           const CopySource& source) override;
  Task<std::vector<PartInfo>> parts(const Context& context, const UploadId& upload) override;
  Task<PutResult> complete(const Context& context, const UploadId& upload,
                           std::span<const PartInfo> parts, const PutOptions& options) override;
  Task<void> abort(const Context& context, const UploadId& upload) override;
  Task<std::vector<UploadId>> list(const Context& context, const std::string& prefix) override;

 private:
  const Store& store_;
  Client& client_;
  std::uint64_t last_attempt_ = 0;  ///< Unix milliseconds, made unique
};

}  // namespace godwit::azure
