#include "patroni/proxy.h"

#include <fmt/format.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <algorithm>
#include <boost/asio/post.hpp>
#include <cerrno>
#include <map>
#include <utility>

#include "http/dns_cache.h"
#include "patroni/sessions.h"
#include "patroni/socket.h"
#include "patroni/startup_message.h"
#include "world/condition.h"

namespace godwit::patroni {
namespace {

using namespace std::chrono_literals;

/// Timeout for a client's startup message.
constexpr Duration kStartupTimeout = 60s;
/// Connect timeout, after which the next address or server is tried.
constexpr Duration kConnectTimeout = 2s;
/// Retry delay for a session without a server. Grows with the number of waiters, to keep the total
/// below `kMaxAttemptsPerSecond` per second. The first success wakes all waiters.
constexpr Duration kRetryDelay = 100ms;
constexpr Duration::rep kMaxAttemptsPerSecond = 1000;
/// A client asks at most once for GSSAPI encryption and once for TLS.
constexpr int kMaxEncryptionRequests = 2;
constexpr Duration kCancelTimeout = 5s;
/// Delay after a failed accept, for example when out of file descriptors.
constexpr Duration kAcceptPause = 100ms;
/// At least this many connections may be silent, and this many may cancel queries, even when all
/// `max_sessions` are in use.
constexpr std::size_t kSpareConnections = 100;

/// An established connection to a server.
struct ServerConnection {
  Socket socket;
  std::shared_ptr<Server> server;
};

/// Caps `wanted` so that sessions use at most half of the file descriptor limit.
std::size_t limit_sessions(std::size_t wanted) {
  constexpr std::size_t kDescriptors = 2;  // per session
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return wanted;
  return std::min(wanted, static_cast<std::size_t>(limit.rlim_cur) / 2 / kDescriptors);
}

/// Reads a startup message, or only its first bytes if the type is unknown.
Task<std::string> read_startup_message(const Context& context, const Socket& client) {
  std::string startup;
  GODWIT_CO_CHECK(co_await read_exactly(context, client, kStartupHeaderSize, startup));
  const std::size_t rest = startup_size(startup) - kStartupHeaderSize;
  GODWIT_CO_CHECK(co_await read_exactly(context, client, rest, startup));
  co_return std::move(startup);
}

/// Sends a short message, which always fits in the nearly empty socket buffer.
void send_message(const Socket& socket, std::string_view text) {
  (void)::send(socket.number(), text.data(), text.size(), MSG_NOSIGNAL);
}

class PostgresProxy final : public Proxy {
 public:
  PostgresProxy(World& world, Leadership& leadership, ProxyOptions options)
      : world_(world),
        leadership_(leadership),
        options_(std::move(options)),
        names_(world),
        sessions_(world, leadership),
        tasks_(world.executor()) {
    options_.max_sessions = limit_sessions(options_.max_sessions);
  }

  [[nodiscard]] Result<void> open();
  [[nodiscard]] ProxyCounts counts() const override;
  [[nodiscard]] asio::awaitable<void> close() override;

 private:
  asio::awaitable<void> accept_all(Socket port, Access access);
  asio::awaitable<void> follow();
  asio::awaitable<void> serve(Socket client, Access access);
  asio::awaitable<void> cancel_at(std::shared_ptr<Server> server, std::string request);

  [[nodiscard]] Context until_closed() const {
    return Context(world_).with_cancel(stopping_.token());
  }
  [[nodiscard]] std::size_t max_spare_connections() const {
    return std::max(kSpareConnections, options_.max_sessions / 4);
  }
  [[nodiscard]] Task<void> dispatch(Socket& client, Access access);
  [[nodiscard]] Task<std::string> read_startup(const Socket& client);
  [[nodiscard]] Task<ServerConnection> find_server(Access access);
  [[nodiscard]] Task<ServerConnection> connect_to_any(const Context& context, Access access);
  [[nodiscard]] Task<Socket> connect(const Context& context, const ServerAddress& server);
  [[nodiscard]] std::vector<ServerAddress> servers_for(Access access, const ServerAddress* leader);
  [[nodiscard]] Task<std::string> negotiate_encryption(const Socket& client,
                                                       const ServerConnection& found,
                                                       std::string startup);
  [[nodiscard]] Task<void> refuse(const Socket& client, std::string startup, std::string response);
  [[nodiscard]] Task<void> cancel_at_all(Access access, std::string request);

  World& world_;
  Leadership& leadership_;
  ProxyOptions options_;
  http::DnsCache names_;
  Sessions sessions_;
  CancelSource stopping_;
  ConditionVariable server_available_;  ///< wakes the sessions that wait for a server
  /// The waits for startup messages, by their serial number.
  std::map<std::uint64_t, CancelSource> silent_;
  std::uint64_t waits_ = 0;
  std::size_t connecting_ = 0;  ///< sessions that wait for a server
  std::size_t cancelling_ = 0;  ///< cancel requests in flight
  std::size_t turn_ = 0;        ///< round-robin position among the standbys
  ProxyCounts counts_;
  TaskGroup tasks_;
};

Result<void> PostgresProxy::open() {
  std::vector<std::pair<Socket, Access>> ports;
  for (const auto& [address, access] : {std::pair(&options_.read_write, Access::read_write),
                                        std::pair(&options_.read_only, Access::read_only)}) {
    if (address->empty()) continue;
    GODWIT_TRY(const SocketAddress own, parse_socket_address(*address));
    GODWIT_TRY(Socket port, listen_at(own));
    ports.emplace_back(std::move(port), access);
  }
  for (auto& [port, access] : ports) tasks_.spawn(accept_all(std::move(port), access));
  tasks_.spawn(follow());
  return {};
}

asio::awaitable<void> PostgresProxy::accept_all(Socket port, Access access) {
  const Context context = until_closed();
  while (context.check()) {
    Socket client(::accept4(port.number(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (client.is_open()) {
      tasks_.spawn(serve(std::move(client), access));
      // Let evicted clients close their sockets, however fast new clients arrive.
      co_await asio::post(world_.executor(), asio::use_awaitable);
    } else if (errno == EAGAIN) {
      (void)co_await wait_for(context, port, Ready::to_read);
    } else {
      (void)co_await context.sleep(kAcceptPause);
    }
  }
}

asio::awaitable<void> PostgresProxy::follow() {
  while (!stopping_.token().cancelled()) {
    co_await leadership_.changed(stopping_.token());
    sessions_.close_former_leader_sessions();
    server_available_.notify_all();
  }
}

asio::awaitable<void> PostgresProxy::serve(Socket client, Access access) {
  // Ignore the result: a client fails only by disconnecting or by staying silent.
  (void)co_await dispatch(client, access);
}

/// Starts a session, refuses it, or forwards a cancel request.
Task<void> PostgresProxy::dispatch(Socket& client, Access access) {
  GODWIT_CO_TRY(std::string startup, co_await read_startup(client));
  if (startup_kind_of(startup) == StartupKind::cancel) {
    co_return co_await cancel_at_all(access, std::move(startup));
  }
  if (sessions_.count() + connecting_ >= options_.max_sessions && !sessions_.evict_silent()) {
    std::string response =
        error_response("53300", "godwit-pg has reached its session limit",
                       "raise max_sessions, or the process's limit of open files");
    co_return co_await refuse(client, std::move(startup), std::move(response));
  }
  ++connecting_;
  Result<ServerConnection> found = co_await find_server(access);
  --connecting_;
  if (!found) {
    std::string response = error_response("57P03", found.error().message(), found.error().hint());
    co_return co_await refuse(client, std::move(startup), std::move(response));
  }
  bool awaits_client = startup_kind_of(startup) == StartupKind::encryption;
  if (access == Access::read_only) {
    GODWIT_CO_TRY(startup, co_await negotiate_encryption(client, *found, std::move(startup)));
    awaits_client = startup.empty() || startup_kind_of(startup) == StartupKind::encryption;
  }
  if (startup_kind_of(startup) == StartupKind::cancel) {
    co_return co_await cancel_at_all(access, std::move(startup));
  }
  ++counts_.begun;
  sessions_.begin(std::move(client), std::move(found->socket), std::move(found->server),
                  {.bytes = startup, .awaits_client = awaits_client});
  co_return Result<void>();
}

/// Waits for a client's next startup message. If too many clients are silent, evicts the oldest.
Task<std::string> PostgresProxy::read_startup(const Socket& client) {
  if (silent_.size() >= max_spare_connections()) {
    silent_.extract(silent_.begin()).mapped().cancel();
  }
  const std::uint64_t number = ++waits_;
  const CancelToken evicted = silent_.try_emplace(number, stopping_.token()).first->second.token();
  const Context context = Context(world_).with_cancel(evicted).with_timeout(kStartupTimeout);
  Result<std::string> startup = co_await read_startup_message(context, client);
  silent_.erase(number);
  co_return std::move(startup);
}

/// Connects to a suitable server, retrying for up to `options_.server_timeout`.
Task<ServerConnection> PostgresProxy::find_server(Access access) {
  const Context context = until_closed().with_timeout(options_.server_timeout);
  Result<ServerConnection> found = co_await connect_to_any(context, access);
  if (found) co_return std::move(found);
  ++counts_.waiting;
  while (!found && found.error().retry() == Retry::later && context.check()) {
    const auto waiting = static_cast<Duration::rep>(counts_.waiting);
    const Duration pause = kRetryDelay + Duration(1s) * waiting / kMaxAttemptsPerSecond;
    (void)co_await server_available_.wait(context, world_.mono_now() + pause);
    found = co_await connect_to_any(context, access);
  }
  --counts_.waiting;
  if (found) server_available_.notify_all();
  co_return std::move(found);
}

Task<ServerConnection> PostgresProxy::connect_to_any(const Context& context, Access access) {
  Result<ServerConnection> found =
      fail(Error(Code::unavailable, "the cluster currently has no leader")
               .with_hint("try again; 'godwit-pg status' shows the servers"));
  const std::vector<ServerAddress> servers =
      servers_for(access, leadership_.leader_for_new_sessions());
  for (const ServerAddress& address : servers) {
    std::shared_ptr<Server> server = sessions_.server_at(address, access);
    Result<Socket> socket = co_await connect(context, address);
    if (!socket) {
      found = fail(std::move(socket).error());
    } else if (sessions_.may_relay(*server)) {
      co_return ServerConnection{.socket = *std::move(socket), .server = std::move(server)};
    }
  }
  co_return std::move(found);
}

Task<Socket> PostgresProxy::connect(const Context& context, const ServerAddress& server) {
  GODWIT_CO_TRY(const http::Addresses addresses, co_await names_.look_up(context, server.host));
  Result<Socket> socket = fail(Code::unavailable, fmt::format("'{}' has no address", server.host));
  for (const asio::ip::address& address : addresses) {
    const Context brief = context.with_timeout(kConnectTimeout);
    const SocketAddress to(address, server.port);
    socket = co_await connect_from_non_loopback(brief, to);
    if (socket) break;
  }
  co_return std::move(socket);
}

/// Returns the servers to try, in order: standbys by load (read-only port), then the leader.
std::vector<ServerAddress> PostgresProxy::servers_for(Access access, const ServerAddress* leader) {
  std::vector<ServerAddress> servers;
  if (access == Access::read_only) {
    servers = leadership_.standbys();
    if (!servers.empty()) {
      const auto first = static_cast<std::ptrdiff_t>(turn_++ % servers.size());
      std::ranges::rotate(servers, servers.begin() + first);
    }
    std::ranges::stable_sort(
        servers, {}, [this](const ServerAddress& server) { return sessions_.count_at(server); });
  }
  if (leader != nullptr) servers.push_back(*leader);
  return servers;
}

/// Relays the encryption negotiation. If the server declines, returns the client's next plaintext
/// message, which may be a cancel request meant for another server. Returns "" if it accepts.
Task<std::string> PostgresProxy::negotiate_encryption(const Socket& client,
                                                      const ServerConnection& found,
                                                      std::string startup) {
  const Context context = until_closed().with_timeout(kStartupTimeout);
  for (int i = 0; i < kMaxEncryptionRequests; ++i) {
    if (startup_kind_of(startup) != StartupKind::encryption) break;
    if (!sessions_.may_relay(*found.server))
      co_return fail(Code::unavailable, "the server is no longer the leader");
    send_message(found.socket, startup);
    std::string reply;
    ++connecting_;
    const Result<void> replied = co_await read_exactly(context, found.socket, 1, reply);
    --connecting_;
    GODWIT_CO_CHECK(replied);
    send_message(client, reply);
    if (reply != "N") co_return "";
    GODWIT_CO_TRY(startup, co_await read_startup(client));
  }
  co_return std::move(startup);
}

/// Sends the error `response`. Declines encryption first, because clients ignore an error sent in
/// reply to an encryption request.
Task<void> PostgresProxy::refuse(const Socket& client, std::string startup, std::string response) {
  ++counts_.refused;
  for (int i = 0; i < kMaxEncryptionRequests; ++i) {
    if (startup_kind_of(startup) != StartupKind::encryption) break;
    send_message(client, "N");
    GODWIT_CO_TRY(startup, co_await read_startup(client));
  }
  if (startup_kind_of(startup) == StartupKind::start) send_message(client, response);
  co_return Result<void>();
}

/// Sends a query cancellation to all candidate servers. Only the session's own server acts on it.
Task<void> PostgresProxy::cancel_at_all(Access access, std::string request) {
  if (cancelling_ >= max_spare_connections()) co_return fail(Code::throttled, "too many requests");
  ++cancelling_;
  TaskGroup requests(world_.executor());
  const std::vector<ServerAddress> servers = servers_for(access, leadership_.leader());
  for (const ServerAddress& address : servers) {
    requests.spawn(cancel_at(sessions_.server_at(address, access), request));
  }
  co_await requests.join();
  --cancelling_;
  co_return Result<void>();
}

asio::awaitable<void> PostgresProxy::cancel_at(std::shared_ptr<Server> server,
                                               std::string request) {
  const Context context = until_closed().with_timeout(kCancelTimeout);
  const Result<Socket> socket = co_await connect(context, server->address);
  if (!socket || !sessions_.may_relay(*server)) co_return;
  send_message(*socket, request);
  std::string reply;  // no reply comes; the server closes the connection when done
  (void)co_await read_exactly(context, *socket, 1, reply);
}

ProxyCounts PostgresProxy::counts() const {
  ProxyCounts counts = counts_;
  counts.sessions = sessions_.count() + connecting_;
  counts.cut = sessions_.cuts();
  counts.bytes = sessions_.bytes();
  return counts;
}

asio::awaitable<void> PostgresProxy::close() {
  stopping_.cancel();
  co_await tasks_.join();
  co_await sessions_.close();
  co_await names_.close();
}

}  // namespace

Result<std::unique_ptr<Proxy>> Proxy::listen(World& world, Leadership& leadership,
                                             const ProxyOptions& options) {
  auto proxy = std::make_unique<PostgresProxy>(world, leadership, options);
  GODWIT_CHECK(proxy->open());
  return proxy;
}

}  // namespace godwit::patroni
