#pragma once

#include <string>
#include <vector>

#include "store/store.h"

namespace godwit::transfer {

/// Uploads of S3 clients (PutOptions::s3_etag), for a store that has none like them: one that
/// compresses or encrypts, and so needs a body in order, or a database.
///
/// Each part is an object of the store, below `.godwit/staged/`, and is coded like any other.
/// `complete` puts the object from them, and removes them. Nothing is kept in memory, so an upload
/// outlives the process.
/// Cost: each byte is written twice, and `complete` takes as long as a put of the whole.
/// Concurrency: engine executor; any number of calls at once.
class StagedUploads final : public Multipart {
 public:
  /// `store` outlives this.
  explicit StagedUploads(Store& store) : store_(store) {}

  /// The store's own uploads where S3 clients can use them; else this.
  [[nodiscard]] Multipart& or_native() {
    return store_.capabilities().s3_uploads ? *store_.multipart() : *this;
  }

  Task<UploadId> create(const Context& context, const std::string& key,
                        const PutOptions& options) override;
  Task<PartInfo> put_part(const Context& context, const UploadId& upload, PartPlace place,
                          Upload part) override;
  /// Failure: unsupported, always.
  Task<PartInfo> copy_part(const Context& context, const UploadId& upload, PartPlace place,
                           const CopySource& source) override;
  Task<std::vector<PartInfo>> parts(const Context& context, const UploadId& upload) override;
  Task<PutResult> complete(const Context& context, const UploadId& upload,
                           std::span<const PartInfo> parts, const PutOptions& options) override;
  Task<void> abort(const Context& context, const UploadId& upload) override;
  /// What a crash has left of an upload that had ended has the key "".
  Task<std::vector<UploadId>> list(const Context& context, const std::string& prefix) override;

 private:
  Store& store_;
};

}  // namespace godwit::transfer
