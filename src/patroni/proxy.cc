#include "patroni/proxy.h"

#include <sys/resource.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <list>
#include <utility>

#include "patroni/greeting.h"
#include "patroni/names.h"
#include "patroni/sessions.h"
#include "patroni/socket.h"

namespace godwit::patroni {
namespace {

using namespace std::chrono_literals;

/// Timeout for a client's startup message.
constexpr Duration kGreetingLimit = 60s;
/// Connect timeout, after which the next address or server is tried.
constexpr Duration kConnectLimit = 2s;
/// Retry delay for a session without a server. Grows with the number of waiters, to keep the total
/// below `kMaxAttemptsPerSecond` per second. The first success wakes all waiters.
constexpr Duration kTryAgain = 100ms;
constexpr Duration::rep kMaxAttemptsPerSecond = 1000;
constexpr Duration kCancelLimit = 5s;
/// Delay after a failed accept, for example when out of file descriptors.
constexpr Duration kAcceptPause = 100ms;
/// Up to this many clients above `max_sessions` get an error message. The rest are just closed.
constexpr std::size_t kMaxRejectedSessions = 100;

/// An established connection to a server.
struct Found {
  Socket socket;
  std::shared_ptr<Server> server;
};

/// Caps `wanted` so that sessions use at most half of the file descriptor limit.
std::size_t most_sessions(std::size_t wanted) {
  constexpr std::size_t kDescriptors = 2;  // per session
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return wanted;
  return std::min(wanted, static_cast<std::size_t>(limit.rlim_cur) / 2 / kDescriptors);
}

/// Reads a startup message, or only its first bytes if the type is unknown.
Task<std::string> read_greeting(const Context& context, const Socket& client) {
  std::string greeting;
  GODWIT_CO_CHECK(co_await read_exactly(context, client, kGreetingHead, greeting));
  const std::size_t rest = greeting_size(greeting) - kGreetingHead;
  GODWIT_CO_CHECK(co_await read_exactly(context, client, rest, greeting));
  co_return std::move(greeting);
}

/// Sends a short message, which always fits in the nearly empty socket buffer.
void tell(const Socket& socket, std::string_view text) {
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
    options_.max_sessions = most_sessions(options_.max_sessions);
  }

  [[nodiscard]] Result<void> open();
  [[nodiscard]] ProxyCounts counts() const override;
  [[nodiscard]] asio::awaitable<void> close() override;

 private:
  static asio::awaitable<void> accept_all(PostgresProxy& proxy, Socket port, Access access);
  static asio::awaitable<void> follow(PostgresProxy& proxy);
  static asio::awaitable<void> serve(PostgresProxy& proxy, Socket client, Access access);
  static asio::awaitable<void> cancel_at(PostgresProxy& proxy, std::shared_ptr<Server> server,
                                         std::string request);

  [[nodiscard]] Context until_closed() const {
    return Context(world_).with_cancel(stopping_.token());
  }
  [[nodiscard]] Task<void> begin(Socket& client, Access access);
  [[nodiscard]] Task<Found> find_server(Access access);
  [[nodiscard]] Task<Found> connect_to_one(const Context& context, Access access);
  [[nodiscard]] Task<Socket> connect(const Context& context, const ServerAddress& server);
  [[nodiscard]] std::vector<ServerAddress> servers_for(Access access);
  [[nodiscard]] Task<std::string> ask_for_encryption(const Socket& client, const Found& found,
                                                     std::string greeting);
  [[nodiscard]] Task<void> refuse(const Socket& client, std::string greeting, std::string response);
  [[nodiscard]] asio::awaitable<void> cancel_at_all(Access access, std::string request);
  void wake_waiting();

  World& world_;
  Leadership& leadership_;
  ProxyOptions options_;
  DnsCache names_;
  Sessions sessions_;
  CancelSource stopping_;
  CancelSource waiting_;       // cancel to wake the sessions waiting for a server
  std::size_t beginning_ = 0;  // clients not yet connected to a server
  std::size_t turn_ = 0;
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
  for (auto& [port, access] : ports) tasks_.spawn(accept_all(*this, std::move(port), access));
  tasks_.spawn(follow(*this));
  return {};
}

asio::awaitable<void> PostgresProxy::accept_all(PostgresProxy& proxy, Socket port, Access access) {
  const Context context = proxy.until_closed();
  while (context.check()) {
    Socket client(::accept4(port.number(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (client.is_open()) {
      const std::size_t all = proxy.sessions_.count() + proxy.beginning_;
      if (all >= proxy.options_.max_sessions + kMaxRejectedSessions) continue;
      proxy.tasks_.spawn(serve(proxy, std::move(client), access));
    } else if (errno == EAGAIN) {
      (void)co_await wait_for(context, port, Ready::to_read);
    } else {
      (void)co_await context.sleep(kAcceptPause);
    }
  }
}

asio::awaitable<void> PostgresProxy::follow(PostgresProxy& proxy) {
  while (!proxy.stopping_.token().cancelled()) {
    co_await proxy.leadership_.changed(proxy.stopping_.token());
    proxy.sessions_.close_former_leader_sessions();
    proxy.wake_waiting();
  }
}

asio::awaitable<void> PostgresProxy::serve(PostgresProxy& proxy, Socket client, Access access) {
  ++proxy.beginning_;
  // Fails only if the client disconnects.
  (void)co_await proxy.begin(client, access);
  --proxy.beginning_;
}

Task<void> PostgresProxy::begin(Socket& client, Access access) {
  const Context context = until_closed().with_timeout(kGreetingLimit);
  GODWIT_CO_TRY(std::string greeting, co_await read_greeting(context, client));
  if (greeting_of(greeting) != StartupKind::cancel) {
    if (sessions_.count() + beginning_ > options_.max_sessions) {
      std::string full = refusal("53300", "godwit has reached its session limit",
                                 "raise max_sessions, or the process's limit of open files");
      co_return co_await refuse(client, std::move(greeting), std::move(full));
    }
    Result<Found> found = co_await find_server(access);
    if (!found) {
      std::string nobody = refusal("57P03", found.error().message(), found.error().hint());
      co_return co_await refuse(client, std::move(greeting), std::move(nobody));
    }
    if (access == Access::read_only) {
      GODWIT_CO_TRY(greeting, co_await ask_for_encryption(client, *found, std::move(greeting)));
    }
    if (greeting_of(greeting) != StartupKind::cancel) {
      ++counts_.begun;
      sessions_.begin(std::move(client), std::move(found->socket), std::move(found->server),
                      greeting);
      co_return Result<void>();
    }
  }
  co_await cancel_at_all(access, std::move(greeting));
  co_return Result<void>();
}

/// Connects to a suitable server, retrying for up to `options_.patience`.
Task<Found> PostgresProxy::find_server(Access access) {
  const Context patient = until_closed().with_timeout(options_.patience);
  Result<Found> found = co_await connect_to_one(patient, access);
  if (found) co_return std::move(found);
  ++counts_.waiting;
  while (!found && found.error().retry() == Retry::later && patient.check()) {
    {
      const CancelScope until(patient, waiting_.token());
      const auto waiting = static_cast<Duration::rep>(counts_.waiting);
      const Duration pause = kTryAgain + Duration(1s) * waiting / kMaxAttemptsPerSecond;
      const MonoTime next = std::min(world_.mono_now() + pause, patient.deadline());
      (void)co_await world_.sleep_until(next, until.context().cancel());
    }
    found = co_await connect_to_one(patient, access);
  }
  --counts_.waiting;
  if (found) wake_waiting();
  co_return std::move(found);
}

void PostgresProxy::wake_waiting() {
  CancelSource waiting = std::exchange(waiting_, CancelSource());
  waiting.cancel();
}

Task<Found> PostgresProxy::connect_to_one(const Context& context, Access access) {
  Result<Found> found = fail(Error(Code::unavailable, "the cluster currently has no leader")
                                 .with_hint("try again; 'godwit pg status' shows the servers"));
  const std::vector<ServerAddress> servers = servers_for(access);
  for (const ServerAddress& address : servers) {
    std::shared_ptr<Server> server = sessions_.server_at(address, access);
    Result<Socket> socket = co_await connect(context, address);
    if (!socket) {
      found = fail(std::move(socket).error());
    } else if (sessions_.may_relay(*server)) {
      co_return Found{.socket = *std::move(socket), .server = std::move(server)};
    }
  }
  co_return std::move(found);
}

Task<Socket> PostgresProxy::connect(const Context& context, const ServerAddress& server) {
  GODWIT_CO_TRY(const DnsCache::Addresses addresses, co_await names_.look_up(context, server.host));
  Result<Socket> socket = fail(Code::unavailable, "'" + server.host + "' has no address");
  for (const asio::ip::address& address : addresses) {
    const Context brief = context.with_timeout(kConnectLimit);
    const SocketAddress to(address, server.port);
    socket = co_await connect_from_non_loopback(brief, to);
    if (socket) break;
  }
  co_return std::move(socket);
}

/// Returns the servers to try, in order: standbys by load (read-only port), then the leader.
std::vector<ServerAddress> PostgresProxy::servers_for(Access access) {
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
  const ServerAddress* leader = leadership_.leader();
  if (leader != nullptr) servers.push_back(*leader);
  return servers;
}

/// Relays the encryption negotiation. If the server declines, returns the client's next plaintext
/// message, which may be a cancel request meant for another server. Returns "" if it accepts.
Task<std::string> PostgresProxy::ask_for_encryption(const Socket& client, const Found& found,
                                                    std::string greeting) {
  const Context context = until_closed().with_timeout(kGreetingLimit);
  while (greeting_of(greeting) == StartupKind::encryption) {
    if (!sessions_.may_relay(*found.server))
      co_return fail(Code::unavailable, "the server is no longer the leader");
    tell(found.socket, greeting);
    std::string answer;
    GODWIT_CO_CHECK(co_await read_exactly(context, found.socket, 1, answer));
    tell(client, answer);
    if (answer != "N") co_return "";
    GODWIT_CO_TRY(greeting, co_await read_greeting(context, client));
  }
  co_return std::move(greeting);
}

/// Sends the error `response`. Declines encryption first, because clients ignore an error sent in
/// reply to an encryption request.
Task<void> PostgresProxy::refuse(const Socket& client, std::string greeting, std::string response) {
  ++counts_.refused;
  const Context context = until_closed().with_timeout(kGreetingLimit);
  while (greeting_of(greeting) == StartupKind::encryption) {
    tell(client, "N");
    GODWIT_CO_TRY(greeting, co_await read_greeting(context, client));
  }
  if (greeting_of(greeting) == StartupKind::start) tell(client, response);
  co_return Result<void>();
}

/// Sends a cancel request to every possible server, since only the right one recognizes the key.
asio::awaitable<void> PostgresProxy::cancel_at_all(Access access, std::string request) {
  TaskGroup requests(world_.executor());
  const std::vector<ServerAddress> servers = servers_for(access);
  for (const ServerAddress& address : servers) {
    requests.spawn(cancel_at(*this, sessions_.server_at(address, access), request));
  }
  co_await requests.join();
}

asio::awaitable<void> PostgresProxy::cancel_at(PostgresProxy& proxy, std::shared_ptr<Server> server,
                                               std::string request) {
  const Context context = proxy.until_closed().with_timeout(kCancelLimit);
  const Result<Socket> socket = co_await proxy.connect(context, server->address);
  if (!socket || !proxy.sessions_.may_relay(*server)) co_return;
  tell(*socket, request);
  std::string answer;  // no reply comes; the server closes the connection when done
  (void)co_await read_exactly(context, *socket, 1, answer);
}

ProxyCounts PostgresProxy::counts() const {
  ProxyCounts counts = counts_;
  counts.sessions = sessions_.count() + beginning_;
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
