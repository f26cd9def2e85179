#pragma once

#include <memory>

#include "store/file/file_uploads.h"
#include "world/bulkhead.h"

namespace godwit::file {

/// Adapts the blocking `Uploads` (file_uploads.h) to the `Multipart` interface.
class FileMultipart final : public Multipart {
 public:
  FileMultipart(const Store& store, World& world, Bulkhead threads,
                std::shared_ptr<const Tree> tree)
      : store_(store),
        world_(world),
        threads_(std::move(threads)),
        uploads_(std::make_shared<Uploads>(std::move(tree))) {}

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
  /// Runs `work(uploads)` on a thread of the store and adds the location to any error.
  template <class F>
  [[nodiscard]] auto run(const Context& context, BlockingCall call, const char* operation,
                         const std::string& key, F work);
  [[nodiscard]] Task<PartInfo> receive_part(const Context& context, const UploadId& upload,
                                            PartPosition position, Upload part);

  const Store& store_;
  World& world_;
  Bulkhead threads_;
  std::shared_ptr<Uploads> uploads_;
};

}  // namespace godwit::file
