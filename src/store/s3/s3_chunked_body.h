#pragma once

#include <memory>
#include <optional>
#include <string>

#include "base/crc.h"
#include "http/sigv4.h"
#include "store/s3/s3_config.h"
#include "world/body.h"

namespace godwit::s3 {

/// An incremental checksum of the configured kind.
class Checksum {
 public:
  explicit Checksum(ChecksumKind kind) : kind_(kind) {}
  void update(ByteSpan bytes);
  /// Returns the checksum in S3's format: big-endian, base64-encoded.
  [[nodiscard]] std::string text() const;

 private:
  ChecksumKind kind_;
  Crc32c crc32c_;
  Crc64Nvme crc64_;
};

/// Returns the header name for `kind`, such as "x-amz-checksum-crc32c".
[[nodiscard]] std::string_view checksum_header(ChecksumKind kind);

/// Options for S3's "aws-chunked" content encoding.
struct ChunkOptions {
  std::optional<http::ChunkSigner> signer;     ///< if set, signs each chunk
  ChecksumKind checksum = ChecksumKind::none;  ///< sent as a trailer
};

/// Returns the encoded length of a body of `size` (> 0) bytes.
[[nodiscard]] Bytes chunked_size(Bytes size, const ChunkOptions& options);

/// Encodes the `size` bytes of `inner` as aws-chunked. The final chunk is sent only after `inner`
/// has ended without error. Rewindable if `inner` is; `inner` must outlive the result.
/// Errors: the error of `inner`; corrupted if its length is not `size`.
[[nodiscard]] std::unique_ptr<Body> make_chunked_body(Body& inner, Bytes size,
                                                      const ChunkOptions& options);

/// Wraps `inner` to verify the service's checksum. Fails with corrupted at the end on a mismatch.
[[nodiscard]] std::unique_ptr<Body> make_checked_body(std::unique_ptr<Body> inner,
                                                      ChecksumKind kind, std::string expected);

}  // namespace godwit::s3
