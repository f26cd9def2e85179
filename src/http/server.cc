#include "http/server.h"

#include <fmt/format.h>
#include <unistd.h>

#include <boost/asio/ip/address.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/redirect_error.hpp>
#include <set>
#include <tuple>
#include <utility>

#include "base/timestamp.h"
#include "http/listener.h"
#include "http/server_exchange.h"
#include "http/unix_socket.h"
#include "world/fork.h"

namespace godwit::http {
namespace {

using asio::ip::tcp;
using boost::system::error_code;

constexpr Duration kAcceptPause = std::chrono::milliseconds(100);
/// Limits how long a flood of new connections can delay the open ones.
constexpr int kMaxAcceptsPerTurn = 256;

ServerResponse plain_error_response(unsigned status, const std::string& why) {
  ServerResponse response{.status = status, .body = why + "\n"};
  response.headers.set("Content-Type", "text/plain");
  return response;
}

/// Eviction order at the connection limit: the client with the most connections first, then
/// connections without a request in progress, then the connection that has waited longest.
bool is_evicted_before(const ServerConnection& one, const ServerConnection& other) {
  const auto rank = [](const ServerConnection& connection) {
    return std::tuple(-static_cast<std::int64_t>(connection.load().connections),
                      connection.is_serving, connection.waits_since);
  };
  return rank(one) < rank(other);
}

class AsioServer final : public Server {
 public:
  AsioServer(World& world, ServerOptions options, Handler handler)
      : world_(world),
        options_(std::move(options)),
        handler_(std::move(handler)),
        acceptor_(world.executor()),
        clients_{.logins = {*options_.log, options_.name}},
        tasks_(world.executor()),
        watching_(world.executor()) {
    if (!options_.refuse) options_.refuse = plain_error_response;
  }

  [[nodiscard]] Result<void> open();

  [[nodiscard]] Endpoint endpoint() const override { return endpoint_; }
  [[nodiscard]] std::size_t connections() const override { return connections_.size(); }
  [[nodiscard]] Result<void> renew_certificate(const TlsOptions& own) override;
  [[nodiscard]] asio::awaitable<void> stop(Duration grace) override;

 private:
  static asio::awaitable<void> accept_all(AsioServer& server);
  static asio::awaitable<void> accept_same_user(AsioServer& server);
  static asio::awaitable<void> serve(AsioServer& server,
                                     std::unique_ptr<ServerConnection> connection);
  static asio::awaitable<void> watch(AsioServer& server);
  [[nodiscard]] std::unique_ptr<ServerConnection> make_connection(tcp::socket socket,
                                                                  const tcp::endpoint& peer);
  [[nodiscard]] bool free_a_slot();
  [[nodiscard]] asio::awaitable<void> serve_requests(ServerConnection& connection);
  [[nodiscard]] asio::awaitable<bool> serve_request(ServerConnection& connection);
  [[nodiscard]] asio::awaitable<void> refuse(ServerConnection& connection, const Error& error);

  World& world_;
  ServerOptions options_;
  Handler handler_;
  std::unique_ptr<asio::ssl::context> tls_;
  Endpoint endpoint_;
  Listener listener_;
  tcp::acceptor acceptor_;
  UnixAcceptor unix_acceptor_{world_.executor()};
  std::optional<CloseOnFork> not_inherited_;  // for the acceptor that is in use
  std::set<ServerConnection*> connections_;
  ServerClients clients_;
  CancelSource stopping_;
  TaskGroup tasks_;
  CancelSource ended_;  // cancelled when stop() has drained all connections
  TaskGroup watching_;  // runs `watch` while there are connections
};

Error cannot_listen(const std::string& where, const error_code& error) {
  const std::string what = fmt::format("cannot listen on {}: {}", where, error.message());
  if (error == asio::error::address_in_use) {
    return Error(Code::precondition_failed, what).with_hint("is godwit already running?");
  }
  if (error == asio::error::access_denied) {
    return Error(Code::permission_denied, what).with_hint("ports below 1024 require root");
  }
  return Error(Code::invalid_argument, what).with_hint("does the address belong to this machine?");
}

Result<void> AsioServer::open() {
  if (!options_.socket.empty()) {
    GODWIT_CHECK(listen_at(unix_acceptor_, options_.socket));
    not_inherited_.emplace(unix_acceptor_.native_handle());
    tasks_.spawn(accept_same_user(*this));
    return {};
  }
  error_code error;
  const auto address = asio::ip::make_address(options_.address, error);
  if (error) {
    return fail(
        Error(Code::invalid_argument, fmt::format("'{}' is not an IP address", options_.address))
            .with_hint("for example 127.0.0.1, ::1 or 0.0.0.0"));
  }
  if (!options_.certificate_file.empty()) {
    const TlsOptions own{.ca_file = options_.client_ca_file,
                         .certificate_file = options_.certificate_file,
                         .key_file = options_.key_file};
    GODWIT_TRY(tls_, make_server_tls(own));
  }
  listener_.has_tls = tls_ != nullptr;
  for (const std::string& text : options_.trusted_proxies) {
    const std::optional<IpRange> proxies = IpRange::parse(text);
    if (!proxies) return fail(Code::invalid_argument, fmt::format("'{}' is not an IP range", text));
    listener_.trusted_proxies.push_back(*proxies);
  }
  endpoint_ = {.scheme = tls_ ? Scheme::https : Scheme::http,
               .host = options_.address,
               .port = options_.port};
  const tcp::endpoint local_address(address, options_.port);
  acceptor_.open(local_address.protocol(), error);
  if (!error) acceptor_.set_option(tcp::acceptor::reuse_address(true), error);
  if (!error) acceptor_.bind(local_address, error);
  if (!error) acceptor_.listen(tcp::acceptor::max_listen_connections, error);
  if (!error) acceptor_.non_blocking(true, error);
  if (error) return fail(cannot_listen(endpoint_.authority(), error));
  endpoint_.port = acceptor_.local_endpoint(error).port();
  not_inherited_.emplace(acceptor_.native_handle());
  tasks_.spawn(accept_all(*this));
  return {};
}

Result<void> AsioServer::renew_certificate(const TlsOptions& own) {
  if (!tls_) return fail(Code::precondition_failed, "the server does not use TLS");
  TlsOptions renewed = own;
  renewed.ca_file = options_.client_ca_file;
  GODWIT_TRY(tls_, make_server_tls(renewed));
  return {};
}

std::unique_ptr<ServerConnection> AsioServer::make_connection(tcp::socket socket,
                                                              const tcp::endpoint& peer) {
  error_code ignored;
  socket.set_option(tcp::no_delay(true), ignored);
  auto connection =
      std::make_unique<ServerConnection>(world_, options_, clients_, peer.address().to_string());
  if (tls_) {
    auto secured = server_tls_stream(world_, std::move(socket), *tls_);
    connection->secured = secured.get();
    connection->stream = std::move(secured);
  } else {
    connection->stream = plain_stream(std::move(socket));
  }
  return connection;
}

asio::awaitable<void> AsioServer::accept_all(AsioServer& server) {
  const Context context = Context(server.world_).with_cancel(server.stopping_.token());
  while (!server.stopping_.token().cancelled()) {
    error_code error;
    tcp::endpoint peer;
    tcp::socket socket = co_await server.acceptor_.async_accept(
        peer, asio::redirect_error(asio::use_awaitable, error));
    if (error == asio::error::operation_aborted) break;
    if (error) {
      // accept() failed, perhaps for lack of file descriptors. Wait for other connections to close.
      (void)co_await context.sleep(kAcceptPause);
      continue;
    }
    // A turn of the event loop serves every open connection, so also accept all that are waiting.
    for (int accepted = 1; !error; ++accepted) {
      // Accept up to twice the limit so that excess clients can get a 503. Drop any beyond that.
      if (server.connections_.size() < 2 * server.options_.max_connections)
        server.tasks_.spawn(serve(server, server.make_connection(std::move(socket), peer)));
      // At the limit, each newcomer evicts a connection, which needs a turn to close.
      const bool is_full = server.connections_.size() >= server.options_.max_connections;
      if (is_full || accepted == kMaxAcceptsPerTurn) break;
      socket = server.acceptor_.accept(peer, error);
    }
  }
}

/// Also serves the connections that await their acceptance when the server stops, because their
/// clients could not tell whether a request has been executed.
asio::awaitable<void> AsioServer::accept_same_user(AsioServer& server) {
  const Context context = Context(server.world_).with_cancel(server.stopping_.token());
  UnixAcceptor& acceptor = server.unix_acceptor_;
  error_code error;
  acceptor.non_blocking(true, error);
  while (true) {
    UnixSocket socket = acceptor.accept(error);
    if (!error) {
      if (!is_same_user(socket)) continue;
      auto connection = std::make_unique<ServerConnection>(server.world_, server.options_,
                                                           server.clients_, "local");
      connection->stream = unix_stream(std::move(socket));
      server.tasks_.spawn(serve(server, std::move(connection)));
    } else if (error == asio::error::would_block && context.check()) {
      co_await acceptor.async_wait(UnixAcceptor::wait_read,
                                   asio::redirect_error(asio::use_awaitable, error));
    } else if (!co_await context.sleep(kAcceptPause)) {
      break;
    }
  }
  acceptor.close(error);
}

/// Returns true if a connection slot is available, evicting a connection if necessary.
bool AsioServer::free_a_slot() {
  if (connections_.size() < options_.max_connections) return true;
  std::size_t taken = 0;
  ServerConnection* last = nullptr;
  for (ServerConnection* connection : connections_) {
    if (connection->is_closing) continue;
    ++taken;
    const bool is_evictable = !connection->is_serving || connection->is_slow();
    if (is_evictable && (last == nullptr || is_evicted_before(*connection, *last)))
      last = connection;
  }
  if (taken < options_.max_connections) return true;
  if (last == nullptr) return false;
  last->evict();
  return true;
}

asio::awaitable<void> AsioServer::serve(AsioServer& server,
                                        std::unique_ptr<ServerConnection> connection) {
  connection->is_closing = !server.free_a_slot();
  const bool too_many = connection->is_closing;
  server.connections_.insert(connection.get());
  if (server.watching_.running() == 0) server.watching_.spawn(watch(server));
  bool usable = connection->secured == nullptr;
  if (!usable) usable = co_await connection->tls_handshake();
  if (usable && too_many) {
    const Error full(Code::throttled, "too many connections");
    co_await server.refuse(*connection, full);
  } else if (usable) {
    co_await server.serve_requests(*connection);
  }
  connection->stream->close();
  server.connections_.erase(connection.get());
}

asio::awaitable<void> AsioServer::watch(AsioServer& server) {
  constexpr Duration kMinPause = std::chrono::milliseconds(10);
  constexpr Duration kMaxPause = std::chrono::milliseconds(250);
  const ServerOptions& limits = server.options_;
  const Duration shortest = std::min({limits.head_timeout, limits.keep_alive, limits.idle_timeout});
  const Duration pause = std::clamp(shortest / 10, kMinPause, kMaxPause);
  while (!server.connections_.empty()) {
    const MonoTime next = server.world_.mono_now() + until_next(server.world_, pause);
    (void)co_await server.world_.sleep_until(next, server.ended_.token());
    const MonoTime now = server.world_.mono_now();
    // Waking over 1 s late means this process stalled, not the clients. Skip this timeout check.
    if (now - next > std::chrono::seconds(1)) continue;
    for (ServerConnection* connection : server.connections_) connection->check_timeouts(now);
  }
}

asio::awaitable<void> AsioServer::serve_requests(ServerConnection& connection) {
  while (!connection.is_closing) {
    if (stopping_.token().cancelled()) {
      if (options_.socket.empty()) break;
      connection.stream->stop_receiving();
    }
    if (!co_await serve_request(connection)) break;
    // Pipelined requests need no I/O wait, so let other connections take their turn.
    if (!connection.unread().empty()) co_await asio::post(world_.executor(), asio::use_awaitable);
  }
}

/// Serves one request. Returns true if the connection can be reused.
asio::awaitable<bool> AsioServer::serve_request(ServerConnection& connection) {
  RequestParser parser(options_.max_head);
  const Result<bool> has_request = co_await connection.read_head(parser);
  if (!has_request) co_await refuse(connection, has_request.error());
  if (!has_request || !*has_request) co_return false;
  RequestHead head = parser.take_head();
  // A client that has disconnected may have sent a newer write elsewhere since, for example while
  // this process was frozen. ServerExchange::read checks again at the end of the body.
  const bool is_read = head.method == "GET" || head.method == "HEAD";
  if (!is_read && connection.stream->peer_closed()) co_return false;
  head.peer = connection.peer;
  listener_.identify_client(head);
  ServerExchange exchange(connection, parser, std::move(head), stopping_.token());
  // Without "100 Continue" for an empty body, botocore hangs on its next request.
  if (parser.is_done() && parser.expects_continue()) (void)co_await exchange.send_continue();
  co_await handler_(exchange);
  if (!exchange.has_responded()) {
    ServerResponse missing = options_.refuse(500, "the handler sent no response");
    (void)co_await exchange.respond(std::move(missing));
  }
  co_return co_await exchange.finish();
}

asio::awaitable<void> AsioServer::refuse(ServerConnection& connection, const Error& error) {
  const unsigned status = error.code() == Code::limit_exceeded ? 431
                          : error.code() == Code::timed_out    ? 408
                          : error.code() == Code::throttled    ? 503
                          : error.code() == Code::unsupported  ? 501
                                                               : 400;
  const ServerResponse response = options_.refuse(status, error.message());
  const std::string text =
      write_head(response, {response.body.size()}, Next::close) + response.body;
  (void)co_await connection.write(as_bytes(text));
  co_await connection.drain();
}

asio::awaitable<void> AsioServer::stop(Duration grace) {
  error_code ignored;
  not_inherited_.reset();
  acceptor_.close(ignored);
  if (unix_acceptor_.is_open()) {
    ::shutdown(unix_acceptor_.native_handle(), SHUT_RD);
    ::unlink(options_.socket.c_str());
    unix_acceptor_.cancel(ignored);
  }
  stopping_.cancel();
  for (ServerConnection* connection : connections_) {
    if (connection->idle) connection->stream->stop_receiving();
  }
  Alarm end_of_grace(world_, world_.mono_now() + grace, [this] {
    for (ServerConnection* connection : connections_) connection->stream->close();
  });
  co_await tasks_.join();
  std::ignore = co_await end_of_grace.stop();
  ended_.cancel();
  co_await watching_.join();
}

}  // namespace

Task<void> send_to_end(Exchange& exchange, Body& body, Bytes size) {
  std::vector<std::byte> buffer(std::clamp<Bytes>(size, 1, 256 * kKiB));
  while (true) {
    GODWIT_CO_TRY(const std::size_t count, co_await body.read(buffer));
    if (count == 0) co_return co_await exchange.end();
    GODWIT_CO_CHECK(co_await exchange.send(ByteSpan(buffer.data(), count)));
  }
}

std::string http_date(WallTime time) { return format_time("%a, %d %b %Y %H:%M:%S GMT", time); }

Result<std::unique_ptr<Server>> listen(World& world, ServerOptions options, Handler handler) {
  auto server = std::make_unique<AsioServer>(world, std::move(options), std::move(handler));
  GODWIT_CHECK(server->open());
  return server;
}

}  // namespace godwit::http
