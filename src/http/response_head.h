#pragma once

#include <cstdint>
#include <string_view>

#include "http/transport.h"

namespace godwit::http {

/// How a response body is delimited (RFC 9112 §6.3).
enum class Framing : std::uint8_t { none, length, chunked, until_close };

struct ResponseHead {
  unsigned status = 0;
  Headers headers;
  Framing framing = Framing::none;
  Bytes length = 0;         ///< for Framing::length
  bool keep_alive = false;  ///< the connection is reusable
};

inline constexpr std::size_t kMaxHeadSize = 64 * kKiB;

/// A response to HEAD has no body, regardless of its headers.
enum class HeadRequest : std::uint8_t { no, yes };

/// Parses an HTTP/1.x response head. `text` must end with the empty line.
///
/// The parser is strict to prevent request smuggling. It rejects invalid or conflicting lengths, a
/// length combined with chunked encoding, folded lines, control characters and protocol upgrades.
/// Errors: corrupted.
[[nodiscard]] Result<ResponseHead> parse_response_head(std::string_view text, HeadRequest request);

/// Parses a chunk-size line, given without its CRLF. Errors: corrupted.
[[nodiscard]] Result<Bytes> parse_chunk_size(std::string_view line);

}  // namespace godwit::http
