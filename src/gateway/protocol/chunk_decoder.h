#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "gateway/protocol/names.h"
#include "http/sigv4.h"

namespace godwit::gateway {

/// Incremental decoder for the "aws-chunked" encoding. Does no I/O and buffers at most one line.
///
///   SIZE[;chunk-signature=HEX] CRLF BYTES CRLF     for each chunk; the last chunk is empty
///   NAME:VALUE CRLF                                optional trailing checksum
///   x-amz-trailer-signature:HEX CRLF               signature of the trailer, if chunks are signed
///
/// Data is returned before its chunk signature is verified, so the caller must not commit the body
/// until `finish` succeeds.
/// Source: docs.aws.amazon.com, Amazon S3, "Transferring Payload in Multiple Chunks".
class ChunkDecoder {
 public:
  /// `signer` is absent if the chunks are unsigned.
  explicit ChunkDecoder(std::optional<http::ChunkSigner> signer) : signer_(std::move(signer)) {}

  /// Decodes in place: moves the payload to the front of `bytes` and returns its length. Fails with
  /// 400 for malformed framing or a wrong signature.
  [[nodiscard]] S3Result<std::size_t> decode(MutableByteSpan bytes);
  /// Call at the end of the input. Returns the trailer with a lower-case name, or an empty field.
  [[nodiscard]] S3Result<http::Headers::Field> finish() const;

 private:
  enum class State : std::uint8_t { size, bytes, end_of_chunk, trailer };

  [[nodiscard]] S3Result<void> parse_line(std::string_view line);
  [[nodiscard]] S3Result<void> parse_chunk_header(std::string_view line);
  [[nodiscard]] S3Result<void> parse_trailer(std::string_view line);
  [[nodiscard]] S3Result<void> check_chunk();

  std::optional<http::ChunkSigner> signer_;
  State state_ = State::size;
  std::string line_;
  Bytes remaining_ = 0;    ///< bytes remaining in the current chunk
  std::string signature_;  ///< claimed signature of the current chunk
  Sha hash_{Sha::Kind::sha256};
  http::Headers::Field trailer_;
  std::size_t trailer_lines_ = 0;
  bool is_trailer_signed_ = false;
};

}  // namespace godwit::gateway
