#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "store/coding/encoding_writer.h"

namespace godwit::coding {

/// Multipart uploads for a store that compresses or encrypts. Parts are encoded in plaintext order,
/// regardless of their arrival order.
///
/// An early part is buffered, up to `kMaxBufferedPerUpload` bytes per upload and
/// `kMaxBufferedTotal` in total. Beyond that, the call waits for the earlier parts, and fails after
/// `kEarlierPartTimeout` without progress. Callers must therefore number parts from 1 without gaps
/// and start earlier parts first. The next part in sequence never waits for a later part, so there
/// is no deadlock. A buffered part can be replaced; an encoded part can only be repeated with
/// identical bytes.
///
/// The upload ID records the encoding, so a store reopened with other options can still continue.
/// For an upload from another process, `parts` uses UploadId::notes to find the stored parts; parts
/// that were only buffered must be sent again. Use only on the event loop thread.
class CodedMultipart final : public Multipart {
 public:
  static constexpr Bytes kMaxBufferedPerUpload = 32 * kMiB;
  static constexpr Bytes kMaxBufferedTotal = 64 * kMiB;
  static constexpr Bytes kLargestPart = 64 * kMiB;
  static constexpr Duration kEarlierPartTimeout = std::chrono::minutes(1);
  /// Maximum number of parts. High enough that the service's object size limit is reached first.
  static constexpr std::uint32_t kMaxPartCount = 100'000;
  /// Maximum number of open uploads.
  static constexpr std::size_t kMaxOpenUploads = 1000;

  CodedMultipart(World& world, Store& inner, EncodingWriter& writer);
  ~CodedMultipart() override;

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
  class OpenUpload;
  [[nodiscard]] Result<std::shared_ptr<OpenUpload>> find(const UploadId& upload) const;
  [[nodiscard]] Result<void> check_upload_limit() const;
  std::shared_ptr<OpenUpload> add(const UploadId& upload, const UploadEncoding& begun,
                                  const UploadSoFar& before);
  [[nodiscard]] Task<std::shared_ptr<OpenUpload>> resume(const Context& context,
                                                         const UploadId& upload);

  World& world_;
  Store& inner_;
  EncodingWriter& writer_;
  Bytes buffered_ = 0;                                       // bytes buffered by all open uploads
  std::map<std::string, std::shared_ptr<OpenUpload>> open_;  // by upload ID
};

}  // namespace godwit::coding
