#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "http/transport.h"

namespace godwit::http {

/// The request line and headers of an incoming request.
struct RequestHead {
  std::string method;
  std::string target;  ///< path and query, still encoded
  Headers headers;
  // The server that first receives the request determines these fields; see `Listener`.
  std::string peer;              ///< the client's address
  bool is_peer_a_proxy = false;  ///< `peer` is only a proxy, which hides the client's address
  bool is_secure = false;        ///< the client is known to use TLS
};

/// Incremental parser for one HTTP/1.0 or HTTP/1.1 request. Does no I/O.
class RequestParser {
 public:
  /// Maximum number of header fields, and of query parameters. Bounds the work before a login.
  static constexpr std::size_t kMaxFields = 256;

  /// Rejects a request head larger than `max_head` bytes.
  explicit RequestParser(Bytes max_head);
  RequestParser(RequestParser&&) = delete;
  ~RequestParser();

  /// Parses a prefix of `bytes` and returns its length. Stops at the end of the head, at the end of
  /// the body, or when the `body_into` buffer is full. Returns 0 if it needs more input or more
  /// buffer space.
  /// Errors: corrupted (malformed HTTP or ambiguous body length), unsupported (a Transfer-Encoding
  /// other than `chunked`), limit_exceeded (head too large, or too many fields).
  [[nodiscard]] Result<std::size_t> put(ByteSpan bytes);
  [[nodiscard]] bool has_head() const;
  /// Returns true once the whole request, including the body, has been parsed.
  [[nodiscard]] bool is_done() const;
  /// Moves the head out, with `peer` empty. Call once. REQUIRES: has_head().
  [[nodiscard]] RequestHead take_head();
  /// Returns true if the client wants to reuse the connection. Always false for HTTP/1.0.
  [[nodiscard]] bool keep_alive() const;
  /// Returns true if the client is waiting for "100 Continue".
  [[nodiscard]] bool expects_continue() const;
  /// Returns true if the client supports chunked responses.
  [[nodiscard]] bool knows_chunks() const;
  /// Returns the Content-Length, if present.
  [[nodiscard]] std::optional<Bytes> length() const;
  /// Sets the buffer that receives the next body bytes.
  void body_into(MutableByteSpan buffer);
  /// Returns the number of bytes written to the `body_into` buffer.
  [[nodiscard]] std::size_t body_count() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace godwit::http
