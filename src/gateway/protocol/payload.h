#pragma once

#include <limits>
#include <memory>
#include <optional>
#include <string>

#include "gateway/protocol/auth.h"
#include "gateway/protocol/checksums.h"
#include "gateway/protocol/chunk_decoder.h"
#include "http/server.h"
#include "world/io_threads.h"

namespace godwit::gateway {

/// A decoded and verified request body. `read` reports the end of the body only if the length,
/// Content-MD5, SHA-256, `x-amz-checksum-*` and chunk signatures all match. Stores commit only at
/// the end of a body, so they never keep corrupt data.
///
/// `read` fails with invalid_argument; `refusal` then holds the S3 error. Computes only the hashes
/// that the client sent, on the I/O threads. Same threading rules as `http::Exchange`.
class Payload final : public Body {
 public:
  /// Validates the headers that describe the body. Does not read the body yet.
  [[nodiscard]] static S3Result<std::unique_ptr<Payload>> open(World& world,
                                                               http::Exchange& exchange,
                                                               const Request& request,
                                                               const Authenticated& authenticated);
  /// Reads a body without S3's framing and checksums. `read` rejects more than `max_size` bytes.
  Payload(World& world, http::Exchange& exchange,
          Bytes max_size = std::numeric_limits<Bytes>::max());
  ~Payload() override;

  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override;
  /// Takes the data from the file of a form instead of the exchange. Call before the first `read`.
  void read_from(Body& file, std::optional<Bytes> size) {
    file_ = &file;
    size_ = size;
  }
  /// Counts the waits for the client as a stage of `trace`, which must outlive this object.
  void trace_in(Trace& trace) { trace_ = &trace; }
  /// Puts back the first bytes of the request's body. Call before the first `read`.
  void unread(std::string bytes) { unread_.emplace(std::move(bytes)); }
  /// Returns the number of decoded bytes that have been read.
  [[nodiscard]] Bytes bytes_read() const { return bytes_read_; }

  /// Fails with EntityTooLarge if the declared size or the bytes read exceed `max_size`.
  [[nodiscard]] S3Result<void> check_max_size() const;
  /// Returns the declared size of an object or part. Fails if it is missing or over 5 GiB.
  [[nodiscard]] S3Result<Bytes> size() const;
  /// Returns the Content-MD5 in hexadecimal, or "" if the client sent none.
  [[nodiscard]] std::string md5() const;
  /// Returns the client's checksum of the body. A trailer's digest is empty until the body ends.
  [[nodiscard]] const Attributes& checksum() const { return checksum_; }
  /// Describes this payload as the body of an object or a part. Errors: see `size`.
  [[nodiscard]] S3Result<transfer::Incoming> incoming();
  /// Returns the S3 error for the client if `read` has rejected the body.
  [[nodiscard]] const std::optional<S3Error>& refusal() const { return refusal_; }

 private:
  struct Hashes;

  [[nodiscard]] S3Result<void> parse_framing_headers(const Request& request,
                                                     const Authenticated& authenticated);
  [[nodiscard]] S3Result<void> parse_checksum_headers(const Request& request);
  [[nodiscard]] S3Task<std::size_t> decode_and_hash(MutableByteSpan bytes);
  /// Verifies the length and all hashes at the end of the body.
  [[nodiscard]] S3Result<void> finish();
  [[nodiscard]] std::unexpected<Error> reject(S3Error error);

  World& world_;
  http::Exchange& exchange_;
  Bytes max_size_;
  Body* file_ = nullptr;
  Trace* trace_ = nullptr;
  std::optional<MemoryBody> unread_;
  std::optional<ChunkDecoder> chunk_decoder_;
  std::optional<Bytes> size_;
  Bytes bytes_read_ = 0;
  std::shared_ptr<Hashes> hashes_;     ///< belongs to `hashing_` until that pipeline is drained
  std::optional<IoPipeline> hashing_;  ///< absent if the client sent no hash
  std::string expected_md5_;
  std::string expected_sha256_;
  Attributes checksum_;
  std::string trailer_name_;  ///< empty unless the checksum arrives in a trailer
  bool has_ended_ = false;
  std::optional<S3Error> refusal_;
};

}  // namespace godwit::gateway
