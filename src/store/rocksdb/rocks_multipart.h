#pragma once

#include "store/rocksdb/table_access.h"

namespace godwit::rocks {

/// Adapts the blocking `Uploads` (uploads.h) to the `Multipart` interface.
class RocksMultipart final : public Multipart {
 public:
  RocksMultipart(const Store& store, const TableAccess& access, const std::string& root)
      : store_(store), access_(access), root_(root) {}

  [[nodiscard]] Task<UploadId> create(const Context& context, const std::string& key,
                                      const PutOptions& options) override;
  [[nodiscard]] Task<PartInfo> put_part(const Context& context, const UploadId& upload,
                                        PartPosition position, Upload part) override;
  [[nodiscard]] Task<PartInfo> copy_part(const Context& context, const UploadId& upload,
                                         PartPosition position, const CopySource& source) override;
  [[nodiscard]] Task<std::vector<PartInfo>> parts(const Context& context,
                                                  const UploadId& upload) override;
  [[nodiscard]] Task<PutResult> complete(const Context& context, const UploadId& upload,
                                         std::span<const PartInfo> parts,
                                         const PutOptions& options) override;
  [[nodiscard]] Task<void> abort(const Context& context, const UploadId& upload) override;
  [[nodiscard]] Task<std::vector<UploadId>> list(const Context& context,
                                                 const std::string& prefix) override;

 private:
  /// Returns `upload` with the store's root prefix prepended to its key.
  [[nodiscard]] UploadId with_root(const UploadId& upload) const;
  /// Runs `work(uploads)` on a thread of the store and adds the location to any error.
  template <class F>
  [[nodiscard]] auto run(const Context& context, BlockingCall call, const char* operation,
                         const std::string& key, F work) const;
  [[nodiscard]] Task<PartInfo> receive_part(const Context& context, const UploadId& upload,
                                            PartPosition position, Upload part);

  const Store& store_;
  const TableAccess& access_;
  const std::string& root_;
};

}  // namespace godwit::rocks
