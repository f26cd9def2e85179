#pragma once

#include "store/s3/s3_client.h"
#include "store/store.h"

namespace godwit::s3 {

/// Implements `Multipart` for one bucket.
class S3Multipart final : public Multipart {
 public:
  explicit S3Multipart(Client& client) : client_(client) {}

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
  Client& client_;
};

/// Adds the headers that name the source of a server-side copy to `call`.
/// Errors: unsupported if the source is not an S3 store.
[[nodiscard]] Result<void> add_copy_source(const Client& client, const CopySource& source,
                                           Call& call);

/// Returns the client of an S3 store, or null for any other store.
[[nodiscard]] Client* client_of(Store* store);

}  // namespace godwit::s3
