#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ssl/context.hpp>
#include <functional>
#include <memory>

#include "base/bytes.h"
#include "world/signal.h"

namespace godwit::http {

/// A TLS connection whose handshake and large transfers run on the I/O threads, including their
/// system calls. The event loop waits for the socket, so a slow peer never occupies a thread.
///
/// Errors are Asio's: `eof` after a close_notify, `stream_truncated` without one, and
/// `operation_aborted` after `cancel` or `close`.
/// Thread safety: event loop thread only. Must outlive its pending operations.
class TlsSocket {
 public:
  using ErrorCode = boost::system::error_code;

  TlsSocket(World& world, asio::ip::tcp::socket socket, asio::ssl::context& tls);
  TlsSocket(TlsSocket&&) = delete;

  /// Returns OpenSSL's state. REQUIRES: no operation is pending.
  [[nodiscard]] SSL* ssl() { return ssl_.get(); }
  [[nodiscard]] int native_handle() { return socket_.native_handle(); }

  /// Performs the handshake. `role` is `SSL_connect` or `SSL_accept`.
  [[nodiscard]] asio::awaitable<ErrorCode> handshake(int (*role)(SSL*));
  /// Reads at least one byte and returns the count, or sets `error`.
  [[nodiscard]] asio::awaitable<std::size_t> read(MutableByteSpan into, ErrorCode& error);
  /// Writes all of `bytes`, or sets `error`.
  [[nodiscard]] asio::awaitable<void> write(ByteSpan bytes, ErrorCode& error);
  /// Fails the pending operations that cannot complete without waiting for the peer.
  void cancel(ErrorCode& error);
  void close(ErrorCode& error);

 private:
  /// The result of an attempt: success, an error, or the socket event to wait for.
  struct Attempt {
    ErrorCode error;
    std::optional<asio::socket_base::wait_type> wait;
  };

  static BIO_METHOD* socket_method();
  int finish_system_call(BIO* bio, ssize_t count, int direction);
  [[nodiscard]] asio::awaitable<Attempt> attempt(Bytes size, std::function<int()> call);
  [[nodiscard]] Attempt classify(int result);
  [[nodiscard]] asio::awaitable<ErrorCode> wait(Attempt last, std::uint64_t cancellations);

  World& world_;
  asio::ip::tcp::socket socket_;
  std::uint64_t cancellations_ = 0;
  ErrorCode read_error_;  ///< ends the stream, after the bytes that preceded the error
  bool is_closed_ = false;
  bool is_busy_ = false;  ///< an attempt is running
  Signal idle_;

  // An I/O thread uses only these members, and only while `is_busy_`.
  const int descriptor_;
  std::unique_ptr<SSL, void (*)(SSL*)> ssl_;
  ErrorCode socket_error_;
  bool is_drained_ = false;  ///< the last `recv` has emptied the socket
};

}  // namespace godwit::http
