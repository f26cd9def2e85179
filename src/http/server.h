#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "http/login_throttle.h"
#include "http/request_parser.h"
#include "http/transport.h"

namespace godwit::http {

/// A complete HTTP response, or the head of a streamed response.
struct ServerResponse {
  unsigned status = 200;
  Headers headers;  ///< must not include Content-Length, Transfer-Encoding or Connection
  std::string body;
  bool closes_connection = false;  ///< makes the client connect again for its next request
};

/// Server settings. Timeouts are polled, so they fire up to 0.25 s late.
struct ServerOptions {
  std::string address = "127.0.0.1";  ///< local IP address
  std::uint16_t port = 0;             ///< 0 picks a free port
  Bytes max_head = Bytes{32} << 10;
  /// At the limit, a new connection evicts a connection of the client that has the most. A request
  /// that has logged in is evicted only if it is slow. Without a victim, the new client gets a 503.
  std::size_t max_connections = 256;
  Duration head_timeout = std::chrono::seconds(10);  ///< Time allowed for receiving a request head.
  /// Maximum idle time between requests. The wait for the first request uses `head_timeout`.
  Duration keep_alive = std::chrono::seconds(75);
  Duration idle_timeout = std::chrono::seconds(30);  ///< maximum stall of a body or a response
  /// Replaces `idle_timeout` for a response to a client that has logged in, if set.
  std::optional<Duration> send_timeout = {};
  std::string certificate_file;  ///< PEM chain; empty disables TLS
  std::string key_file;          ///< PEM; defaults to `certificate_file`
  std::string client_ca_file;    ///< PEM; if set, clients need a certificate from one of these CAs
  std::vector<std::string> trusted_proxies = {};  ///< addresses and ranges; see `Listener`
  LogSink* log = &null_log();                     ///< for failed logins; must outlive the server
  std::string name;                               ///< names the server in the log
  /// Builds the server's own error responses (400, 408, 431, 500, 501, 503). Null means plain text.
  std::function<ServerResponse(unsigned status, const std::string& why)> refuse;
  /// If set, replaces the address with a Unix socket at this path (unix_socket.h), without TLS.
  std::string socket = {};
};

/// The length of a streamed response.
struct ResponseLength {
  std::optional<Bytes> bytes;  ///< absent if unknown
};

/// One request and its response, as seen by a handler.
///
/// Methods that send fail with unavailable or timed_out if the client is gone; no further response
/// is possible then. Use only on the event loop thread, one call at a time.
class Exchange {
 public:
  virtual ~Exchange() = default;
  [[nodiscard]] virtual const RequestHead& head() const = 0;
  /// Returns the request's Content-Length, if present.
  [[nodiscard]] virtual std::optional<Bytes> body_size() const = 0;
  /// Reports the check of the request's credentials. Call once, before acting on the request. Waits
  /// if the address has failed too often (LoginThrottle). Errors, after which the request must not
  /// be served: throttled if the client has more than its share of the requests in progress;
  /// unavailable if the connection was closed during the wait.
  [[nodiscard]] virtual Task<void> log_in(const Login& login) = 0;
  /// Closes the connection if the client has kept this request below 16 KiB/s for some seconds, so
  /// that the request releases its resources. Returns true if so. May be called during other calls.
  virtual bool evict_if_slow() = 0;
  /// Reads body bytes into `into`, which must not be empty. Returns 0 at the end of the body.
  /// Errors: timed_out, unavailable; invalid_argument for a malformed body.
  [[nodiscard]] virtual Task<std::size_t> read(MutableByteSpan into) = 0;
  /// Reads the whole body. Errors: see `read`; limit_exceeded if the body exceeds `limit` bytes,
  /// without reading it if Content-Length is already too large.
  [[nodiscard]] virtual Task<std::string> read_body(Bytes limit) = 0;
  [[nodiscard]] virtual Task<void> respond(ServerResponse response) = 0;
  /// Starts a streamed response; send the body with `send`. Ignores `response.body`. If fewer bytes
  /// than `size` are sent, the connection is closed so that the client detects the truncation.
  [[nodiscard]] virtual Task<void> begin(ServerResponse response, ResponseLength size) = 0;
  [[nodiscard]] virtual Task<void> send(ByteSpan bytes) = 0;
  /// Completes a streamed response.
  [[nodiscard]] virtual Task<void> end() = 0;
  /// Returns true if a response has been started.
  [[nodiscard]] virtual bool has_responded() const = 0;
  /// Cancelled when the server stops. Handlers of endless streams should then finish.
  [[nodiscard]] virtual const CancelToken& stopping() const = 0;
  /// Cancelled if, before the response starts, the client disconnects or `set_response_deadline`
  /// expires.
  [[nodiscard]] virtual const CancelToken& abandoned() const = 0;
  virtual void set_response_deadline(MonoTime deadline) = 0;
  /// Abandons the request body. Pending and later calls to `read` fail with `cancelled`.
  virtual void abort_body() = 0;
  /// Returns the permit that the contexts of the request's writes must have, or null if the request
  /// has not come in an Envelope. Thread-safe.
  [[nodiscard]] virtual std::shared_ptr<WritePermit> permit() const { return nullptr; }
};

/// Returns true if a client that holds `held` units of a pool may take `size` of the `free` units.
/// One client can take at most 8/9 of a pool, and competing clients converge to equal shares.
/// Source: Choudhury and Hahne, "Dynamic queue length thresholds for shared-memory packet
/// switches", IEEE/ACM Transactions on Networking, 1998.
[[nodiscard]] constexpr bool is_fair_share(Bytes held, Bytes size, Bytes free) {
  return size <= free && held + size <= 8 * free;
}

/// Handles one request. If the handler sends no response, the client gets a 500. An unfinished
/// streamed response is aborted. Must not throw. The Exchange is valid until the handler returns.
using Handler = std::function<asio::awaitable<void>(Exchange&)>;

/// HTTP/1.1 server with keep-alive. Serves one request at a time per connection, bounds every wait
/// and size by `ServerOptions`, and rejects malformed requests without calling the handler.
/// Except for GET and HEAD, drops a request whose client has already closed the connection.
/// Use only on the event loop thread. Await stop() before destroying the server.
class Server {
 public:
  virtual ~Server() = default;
  /// Returns the listening address, with the port that was actually bound.
  [[nodiscard]] virtual Endpoint endpoint() const = 0;
  [[nodiscard]] virtual std::size_t connections() const = 0;
  /// Loads the certificate and key in `own` and uses them for new connections. Blocks while reading
  /// the two files. Errors: invalid_argument naming the file (the old certificate stays in use);
  /// precondition_failed if the server does not use TLS.
  [[nodiscard]] virtual Result<void> renew_certificate(const TlsOptions& own) = 0;
  /// Stops accepting and closes idle connections. Waits up to `grace` for in-flight responses, then
  /// closes the remaining connections and waits for their handlers.
  [[nodiscard]] virtual asio::awaitable<void> stop(Duration grace) = 0;
};

/// Starts a server, which is listening when this function returns.
/// Errors: invalid_argument (bad address or TLS file), precondition_failed (port in use),
/// permission_denied.
[[nodiscard]] Result<std::unique_ptr<Server>> listen(World& world, ServerOptions options,
                                                     Handler handler);

/// Creates a server, like `listen`. Tests and `Inlet` supply servers without sockets.
using ServerFactory = std::function<decltype(listen)>;

/// Sends the rest of `body`, which has about `size` bytes, and completes the streamed response.
/// Errors: those of the body and of the exchange.
[[nodiscard]] Task<void> send_to_end(Exchange& exchange, Body& body, Bytes size);

/// Formats a time for HTTP headers: "Sat, 21 Nov 2026 05:31:10 GMT".
[[nodiscard]] std::string http_date(WallTime time);

}  // namespace godwit::http
