#pragma once

#include <string>
#include <vector>

#include "store/coding/encoder.h"
#include "store/coding/upload_notes.h"
#include "store/store.h"

namespace godwit::coding {

/// Where the parts of an encoded body end.
enum class PartCut : std::uint8_t {
  aligned,  ///< at a frame boundary, so that another process can resume the upload
  equal     ///< after exactly 8 MiB, as Cloudflare R2 requires
};

/// Encodes a body as it arrives and sends the result to the inner store as a multipart upload.
///
/// A part has 8 MiB of encoded data, rounded up to a frame boundary. The size doubles every 1000
/// parts to stay within the service's part limit. After a failed send, the encoded data is kept for
/// the retry, so that no chunk is encrypted twice.
/// Buffers one part and the last input. Use only on the event loop thread, one call at a time.
class CodedUpload {
 public:
  /// Continues `upload`, an open multipart upload in the store `inner`, which must outlive this
  /// object. `before` describes the parts that an earlier process has already sent. `cut` is
  /// shared by the store's uploads, and must also outlive this object.
  CodedUpload(World& world, Store& inner, PartCut& cut, UploadId upload, const Coding& coding,
              const UploadSoFar& before = {});

  /// Encodes `plain` and sends any full parts. If sending fails, the data is kept for the next
  /// call.
  [[nodiscard]] Task<void> add(const Context& context, std::string plain);
  /// Sends the remaining data. May be retried after a failure.
  [[nodiscard]] Task<void> finish(const Context& context);
  /// Calls `Multipart::complete`. Requires a successful `finish`. If the store refuses aligned
  /// parts, aborts the upload, switches later uploads to equal parts, and fails with unavailable.
  [[nodiscard]] Task<PutResult> complete(const Context& context, const PutOptions& options);
  [[nodiscard]] Task<void> abort(const Context& context);

  [[nodiscard]] bool finished() const { return finished_; }
  [[nodiscard]] bool was_refused() const { return was_refused_; }
  /// Returns the plaintext MD5 after `finish`, or nullopt: only compression computes an MD5.
  [[nodiscard]] std::optional<Md5Digest> md5() const { return encoder_.md5(); }
  /// Returns the parts that `add` has sent since the last call, for resuming in another process.
  [[nodiscard]] std::vector<SentPart> take_sent() { return std::exchange(sent_, {}); }

 private:
  [[nodiscard]] Task<void> send(const Context& context);
  [[nodiscard]] Bytes part_size() const;
  void record_sent_part();

  World& world_;
  Store& inner_;
  PartCut& store_cut_;
  PartCut cut_;
  UploadId upload_;
  Encoder encoder_;
  std::string unsent_;
  Bytes offset_ = 0;
  std::size_t frames_sent_ = 0;
  std::vector<PartInfo> parts_;
  std::vector<SentPart> sent_;
  bool finished_ = false;
  bool was_refused_ = false;
};

/// Bodies up to this size are encoded in memory. Also the initial part size.
inline constexpr Bytes kMaxInMemoryBody = 8 * kMiB;

}  // namespace godwit::coding
