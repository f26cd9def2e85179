#pragma once

#include <string>
#include <vector>

#include "store/store.h"

namespace godwit::transfer {

/// Emulates S3 multipart uploads for stores that do not support such uploads natively: databases,
/// and stores that compress or encrypt and so need the body in order.
///
/// Each part is an ordinary object under `.godwit/staged/`, encoded like any other. `complete`
/// writes the object from the parts and deletes them. All state is in the store, so uploads survive
/// a restart. Each byte is written twice, and `complete` takes as long as a put of the whole
/// object.
/// Calls may run concurrently on the event loop thread.
class StagedUploads final : public Multipart {
 public:
  /// `store` must outlive this object.
  explicit StagedUploads(Store& store) : store_(store) {}

  /// Returns the store's own multipart interface if that behaves like S3's, otherwise this object.
  [[nodiscard]] Multipart& or_native() {
    return store_.capabilities().s3_uploads ? *store_.multipart() : *this;
  }

  Task<UploadId> create(const Context& context, const std::string& key,
                        const PutOptions& options) override;
  Task<PartInfo> put_part(const Context& context, const UploadId& upload, PartPosition position,
                          Upload part) override;
  /// Always fails with unsupported.
  Task<PartInfo> copy_part(const Context& context, const UploadId& upload, PartPosition position,
                           const CopySource& source) override;
  Task<std::vector<PartInfo>> parts(const Context& context, const UploadId& upload) override;
  Task<PutResult> complete(const Context& context, const UploadId& upload,
                           std::span<const PartInfo> parts, const PutOptions& options) override;
  Task<void> abort(const Context& context, const UploadId& upload) override;
  /// Lists the uploads. Parts that a crash left behind from a finished upload have an empty key.
  Task<std::vector<UploadId>> list(const Context& context, const std::string& prefix) override;

 private:
  Store& store_;
};

}  // namespace godwit::transfer
