#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "http/server.h"
#include "http/stream.h"

namespace godwit::http {

/// The connections and the requests in progress of one client: an identity that has logged in, or
/// else an address.
struct ClientLoad {
  std::size_t connections = 0;
  std::size_t requests = 0;
};

/// The state that all connections of a server share.
struct ServerClients {
  using Loads = std::map<std::string, ClientLoad>;
  LoginThrottle logins;
  Loads loads = {};
  std::size_t requests = 0;  ///< the sum over `loads`
};

/// A server-side connection. Every read and write has a timeout.
struct ServerConnection {
  /// Counts the connection for the client `address` until a login.
  ServerConnection(World& where, const ServerOptions& limits, ServerClients& all,
                   std::string address);
  ServerConnection(ServerConnection&&) = delete;
  ~ServerConnection() { leave_client(); }

  /// Implements `Exchange::log_in` for the client at `address`.
  [[nodiscard]] Task<void> log_in(const Login& login, const std::string& address);
  /// Ends the protection that `log_in` gave the current request.
  void end_request();
  /// Returns true if the connection is waiting for a client that has fallen below the minimum rate.
  [[nodiscard]] bool is_slow() const;
  /// Closes the connection, which then no longer counts toward any limit.
  void evict();
  [[nodiscard]] const ClientLoad& load() const { return client_->second; }

  /// Performs the TLS handshake. Returns false on failure or timeout.
  [[nodiscard]] asio::awaitable<bool> tls_handshake();
  /// Reads a request head. Returns false if the client disconnected or never started a request.
  /// Errors: timed_out, and the errors of `RequestParser::put`.
  [[nodiscard]] Task<bool> read_head(RequestParser& parser);
  /// Appends up to about `size` bytes to the input buffer. Returns 0 at end of stream.
  [[nodiscard]] Task<std::size_t> read_more(MonoTime deadline, std::size_t size);
  /// Like `read_more`, but bypasses the input buffer.
  [[nodiscard]] Task<std::size_t> read_into(MonoTime deadline, MutableByteSpan into);
  [[nodiscard]] Task<void> write(ByteSpan bytes);
  /// Discards incoming data for a limited time. Closing a socket with unread data resets the
  /// connection, and the client could lose the response.
  [[nodiscard]] asio::awaitable<void> drain();
  /// Interrupts I/O that has timed out, and cancels `abandoned` if the client has disconnected or
  /// `response_deadline` has passed. Called periodically, to avoid a timer per operation.
  void check_timeouts(MonoTime now);

  [[nodiscard]] ByteSpan unread() const {
    return std::as_bytes(std::span(input)).subspan(begin, end - begin);
  }

  World& world;
  const ServerOptions& options;
  std::unique_ptr<Stream> stream;
  TlsStream* secured = nullptr;  ///< same object as `stream` if TLS is used
  std::string peer;
  bool idle = false;              ///< waiting for a request to start
  bool has_sent_request = false;  ///< a complete request head has been received
  bool is_serving = false;        ///< a request that has logged in is in progress
  bool is_closing = false;        ///< evicted or rejected; not counted in `max_connections`
  MonoTime waits_since{};         ///< when the wait for the current or next request began

  // State checked by `check_timeouts`.
  MonoTime expires = kNoDeadline;            ///< deadline of the pending read or write
  bool has_timed_out = false;                ///< the pending read or write timed out
  bool awaits_response = false;              ///< a handler is running and has not started streaming
  MonoTime response_deadline = kNoDeadline;  ///< set by `Exchange::set_response_deadline`
  CancelSource abandoned;                    ///< source of `Exchange::abandoned`

  std::vector<char> input;  ///< the unread bytes are [begin, end)
  std::size_t begin = 0;
  std::size_t end = 0;

 private:
  void measure_pace(MonoTime now);
  [[nodiscard]] Duration send_timeout() const;
  [[nodiscard]] bool finish_io(const boost::system::error_code& error);
  void join_client(const std::string& name);
  void leave_client();

  ServerClients& clients_;
  ServerClients::Loads::iterator client_;
  std::string logged_in_from_;  ///< a proxy uses one connection for many addresses
  bool is_evicted_ = false;
  bool is_writing_ = false;
  MonoTime measured_at_{};
  Bytes moved_ = 0;    ///< `Stream::bytes_moved` at the last measurement
  Duration credit_{};  ///< how much longer the client may stall before the request counts as slow
};

/// Whether the connection stays open after a response.
enum class Next : std::uint8_t { keep, close };

/// Serializes a response head, including the final empty line.
[[nodiscard]] std::string write_head(const ServerResponse& response, ResponseLength size,
                                     Next next);

/// Keeps a client's read timeout from expiring while the status of its response is unknown.
///
/// Sends one byte at a time, starting with the "HTTP/1.1 " that begins every response. If the wait
/// outlasts these bytes, they become a single interim response (RFC 9110 section 15.2), whose
/// reason phrase keeps growing. Several interim responses would exceed the limits of some clients.
class ResponsePrelude {
 public:
  explicit ResponsePrelude(ServerConnection& connection) : connection_(connection) {}

  /// Starts sending. Await `finish` before any other write, and before destruction.
  void start(const RequestHead& request);
  /// Stops sending, and returns the bytes that deliver the response head `head`.
  [[nodiscard]] asio::awaitable<std::string> finish(std::string head);

 private:
  [[nodiscard]] asio::awaitable<void> send(std::size_t max_bytes);

  ServerConnection& connection_;
  std::size_t sent_ = 0;
  CancelSource finished_;
  TaskGroup sender_{connection_.world.executor()};
};

class ServerExchange final : public Exchange {
 public:
  ServerExchange(ServerConnection& connection, RequestParser& parser, RequestHead head,
                 CancelToken stopping)
      : connection_(connection),
        parser_(parser),
        head_(std::move(head)),
        stopping_(std::move(stopping)) {
    connection_.awaits_response = true;
    if (connection_.abandoned.token().cancelled()) connection_.abandoned = CancelSource();
  }
  ServerExchange(ServerExchange&&) = delete;
  ~ServerExchange() override {
    connection_.end_request();
    connection_.awaits_response = false;
    connection_.response_deadline = kNoDeadline;
  }

  [[nodiscard]] const RequestHead& head() const override { return head_; }
  [[nodiscard]] std::optional<Bytes> body_size() const override { return parser_.length(); }
  [[nodiscard]] Task<void> log_in(const Login& login) override {
    return connection_.log_in(login, head_.peer);
  }
  bool evict_if_slow() override;
  [[nodiscard]] Task<std::size_t> read(MutableByteSpan into) override;
  [[nodiscard]] Task<std::string> read_body(Bytes limit) override;
  [[nodiscard]] Task<void> respond(ServerResponse response) override;
  [[nodiscard]] Task<void> begin(ServerResponse response, ResponseLength size) override;
  [[nodiscard]] Task<void> send(ByteSpan bytes) override;
  [[nodiscard]] Task<void> end() override;
  [[nodiscard]] bool has_responded() const override { return state_ != State::waiting; }
  [[nodiscard]] const CancelToken& stopping() const override { return stopping_; }
  [[nodiscard]] const CancelToken& abandoned() const override {
    return connection_.abandoned.token();
  }
  void set_response_deadline(MonoTime deadline) override {
    connection_.response_deadline = deadline;
  }
  void abort_body() override {
    body_aborted_ = true;
    connection_.stream->interrupt();
  }

  /// Sends "100 Continue". A read of the body does so by itself.
  [[nodiscard]] Task<void> send_continue();
  /// Call after the handler. Returns true if the connection can be reused.
  [[nodiscard]] asio::awaitable<bool> finish();

 private:
  enum class State : std::uint8_t { waiting, streaming, ended, broken };
  [[nodiscard]] Task<void> write_in_pieces(ByteSpan bytes);
  /// Reads part of the body, waiting at most `limit`. Returns 0 at the end of the body.
  [[nodiscard]] Task<std::size_t> read_piece(MutableByteSpan into, Duration limit);
  /// Discards the unread request body, within time and size limits. See `ServerConnection::drain`.
  [[nodiscard]] asio::awaitable<void> discard_body();
  [[nodiscard]] Next next(const ServerResponse& response) const;
  [[nodiscard]] bool has_body(unsigned status) const;

  ServerConnection& connection_;
  RequestParser& parser_;
  RequestHead head_;
  CancelToken stopping_;
  std::optional<ResponsePrelude> prelude_;  // for a large PUT, which may wait for slow targets
  State state_ = State::waiting;
  Next next_ = Next::close;
  bool omits_body_ = false;    // the response has no body (HEAD, 204, 304)
  bool chunked_ = false;       // the response uses chunked encoding
  Bytes left_ = 0;             // unsent bytes of a response with a known length
  Bytes received_ = 0;         // bytes of the request body that were read
  bool continued_ = false;     // "100 Continue" was sent
  bool body_aborted_ = false;  // `abort_body` was called
};

}  // namespace godwit::http
