#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "gateway/s3_error.h"
#include "http/sigv4.h"

namespace godwit::gateway {

/// Takes a body out of S3's frames ("aws-chunked"), as its bytes come. Pure; holds one line.
///
///   SIZE[;chunk-signature=HEX] CRLF BYTES CRLF     for each chunk, the last one of no bytes
///   NAME:VALUE CRLF                                a trailing checksum, perhaps
///   x-amz-trailer-signature:HEX CRLF               of that, where chunks are signed
///
/// Bytes pass before the signature of their chunk is checked: nothing is to be kept of a body
/// before `finish` has succeeded.
/// Source: docs.aws.amazon.com, Amazon S3, "Transferring Payload in Multiple Chunks".
class ChunkDecoder {
 public:
  /// `signer`: absent where chunks are not signed.
  explicit ChunkDecoder(std::optional<http::ChunkSigner> signer) : signer_(std::move(signer)) {}

  /// Moves what belongs to the body to the front of `bytes`, and says how much that is.
  /// Refused with 400: what are no such frames, and signatures that do not hold.
  [[nodiscard]] OrRefused<std::size_t> decode(MutableByteSpan bytes);
  /// After the last bytes. Yields the trailing header: its name in lower case, or "".
  [[nodiscard]] OrRefused<http::Headers::Field> finish() const;

 private:
  enum class State : std::uint8_t { size, bytes, end_of_chunk, trailer };

  [[nodiscard]] OrRefused<void> take_line(std::string_view line);
  [[nodiscard]] OrRefused<void> take_size(std::string_view line);
  [[nodiscard]] OrRefused<void> take_trailer(std::string_view line);
  [[nodiscard]] OrRefused<void> check_chunk();

  std::optional<http::ChunkSigner> signer_;
  State state_ = State::size;
  std::string line_;
  Bytes left_ = 0;         ///< of the chunk
  std::string signature_;  ///< that it is said to have
  Sha hash_{Sha::Kind::sha256};
  http::Headers::Field trailer_;
  std::size_t trailer_lines_ = 0;
  bool is_trailer_signed_ = false;
};

}  // namespace godwit::gateway
