#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ssl/context.hpp>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "http/client.h"
#include "world/signal.h"

struct ssl_session_st;

namespace godwit::http {

/// Calls `action` at `deadline` unless stopped first. Await stop() before destroying the alarm.
class Alarm {
 public:
  Alarm(World& world, MonoTime deadline, std::function<void()> action);
  /// Cancels the alarm. Returns true if it had already fired.
  [[nodiscard]] asio::awaitable<bool> stop();

 private:
  static asio::awaitable<void> run(Alarm& alarm, World& world, MonoTime deadline);

  std::function<void()> action_;
  bool rung_ = false;
  CancelSource stopped_;
  TaskGroup timer_;
};

/// A bidirectional byte stream, plain or TLS. System errors are returned as error codes.
class Stream {
 public:
  virtual ~Stream() = default;
  /// Returns the number of bytes read, or 0 at end of stream.
  [[nodiscard]] virtual asio::awaitable<std::size_t> read(MutableByteSpan into,
                                                          boost::system::error_code& error) = 0;
  /// Like `read`, but returns nullopt if no data arrives before `deadline`.
  [[nodiscard]] virtual asio::awaitable<std::optional<std::size_t>> read_before(
      World& world, MonoTime deadline, MutableByteSpan into, boost::system::error_code& error) = 0;
  /// Writes all of `bytes`.
  [[nodiscard]] virtual asio::awaitable<void> write(ByteSpan bytes,
                                                    boost::system::error_code& error) = 0;
  /// Returns true if the peer has neither closed this idle connection nor sent unexpected data.
  /// Costs one system call.
  [[nodiscard]] virtual bool is_idle_and_open() = 0;
  /// Returns true if the peer has closed its side, even with data unread. Costs one system call.
  [[nodiscard]] virtual bool peer_closed() = 0;
  /// See `tcp_bytes_moved`.
  [[nodiscard]] virtual Bytes bytes_moved() = 0;
  /// Fails pending operations. The stream stays open.
  virtual void interrupt() = 0;
  /// Closes the stream and fails pending operations.
  virtual void close() = 0;
  /// Ends an idle connection. A Unix socket still delivers a request that has just been sent.
  virtual void stop_receiving() { close(); }
};

/// The latest TLS session with a server, cached so that the next connection can resume it and skip
/// certificate verification. Must outlive the streams that use it. Thread-safe.
class TlsSession {
 public:
  TlsSession() = default;
  TlsSession(TlsSession&&) = delete;
  ~TlsSession() { set(nullptr); }

  /// Returns a copy of the session, which the caller owns, or null if there is no session.
  [[nodiscard]] ssl_session_st* copy() const;
  /// Takes ownership of one reference to `session`.
  void set(ssl_session_st* session);

 private:
  mutable std::mutex mutex_;
  ssl_session_st* session_ = nullptr;
};

/// A TLS stream. Call handshake() before reading or writing.
class TlsStream : public Stream {
 public:
  /// Performs the handshake. A client verifies the server's certificate against the host name.
  /// Errors: unavailable. Certificate and protocol errors are not retryable, and name the failed
  /// check and the remedy.
  [[nodiscard]] virtual Task<void> handshake() = 0;
};

[[nodiscard]] std::unique_ptr<Stream> plain_stream(asio::ip::tcp::socket socket);

/// Creates a client TLS context that trusts the CAs of both `all` (client-wide options) and `own`
/// (per-request options). Uses the client certificate of `own` if set, otherwise that of `all`.
/// Errors: invalid_argument naming the file.
[[nodiscard]] Result<std::unique_ptr<asio::ssl::context>> make_tls(const TlsOptions& all,
                                                                   const TlsOptions& own);

/// Creates the client end of a stream to `host` (name or address). `session` must outlive it.
[[nodiscard]] std::unique_ptr<TlsStream> tls_stream(World& world, asio::ip::tcp::socket socket,
                                                    asio::ssl::context& tls, std::string host,
                                                    TlsSession& session);

/// Creates a server TLS context (TLS 1.2 or later) with the certificate and key files in `own`.
/// If `own.ca_file` is set, clients must present a certificate from one of those CAs.
/// Errors: invalid_argument naming the file.
[[nodiscard]] Result<std::unique_ptr<asio::ssl::context>> make_server_tls(const TlsOptions& own);
/// Creates the server end of a stream. May outlive `tls`.
[[nodiscard]] std::unique_ptr<TlsStream> server_tls_stream(World& world,
                                                           asio::ip::tcp::socket socket,
                                                           asio::ssl::context& tls);

/// Returns true if `error` comes from the TLS layer, for example an alert from the peer.
[[nodiscard]] bool is_tls_error(const boost::system::error_code& error);
/// Returns true if the other side has refused, reset or closed the connection.
[[nodiscard]] bool is_rejected_connection(const boost::system::error_code& error);

}  // namespace godwit::http
