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

/// A client has so long to say what it wants.
constexpr Duration kGreetingLimit = 60s;
/// A server that does not answer is passed over after this.
constexpr Duration kConnectLimit = 2s;
/// A session that no server takes tries again after this, and later where many wait: all of them
/// together not more often than so many times a second. The first that succeeds wakes the others.
constexpr Duration kTryAgain = 100ms;
constexpr Duration::rep kMostTries = 1000;
constexpr Duration kCancelLimit = 5s;
/// No descriptor is left, say: those in use will come back.
constexpr Duration kAcceptPause = 100ms;
/// So many above `max_sessions` are told that there is no room; others are told nothing.
constexpr std::size_t kMostRefused = 100;

/// A server that has taken the connection.
struct Found {
  Socket socket;
  std::shared_ptr<Server> server;
};

/// Sessions take at most half of the descriptors that the process may have.
std::size_t most_sessions(std::size_t wanted) {
  constexpr std::size_t kDescriptors = 2;  // of one session
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return wanted;
  return std::min(wanted, static_cast<std::size_t>(limit.rlim_cur) / 2 / kDescriptors);
}

/// All of it that tells where it ends.
Task<std::string> read_greeting(const Context& context, const Socket& client) {
  std::string greeting;
  GODWIT_CO_CHECK(co_await read_exactly(context, client, kGreetingHead, greeting));
  const std::size_t rest = greeting_size(greeting) - kGreetingHead;
  GODWIT_CO_CHECK(co_await read_exactly(context, client, rest, greeting));
  co_return std::move(greeting);
}

/// Little to a socket that has got little: it is always taken whole.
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
  Names names_;
  Sessions sessions_;
  CancelSource stopping_;
  CancelSource waiting_;       // sleeps of all sessions that wait for a server
  std::size_t beginning_ = 0;  // clients without a server yet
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
      if (all >= proxy.options_.max_sessions + kMostRefused) continue;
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
    proxy.sessions_.cut_former();
    proxy.wake_waiting();
  }
}

asio::awaitable<void> PostgresProxy::serve(PostgresProxy& proxy, Socket client, Access access) {
  ++proxy.beginning_;
  // Its only failure is a client that has gone.
  (void)co_await proxy.begin(client, access);
  --proxy.beginning_;
}

Task<void> PostgresProxy::begin(Socket& client, Access access) {
  const Context context = until_closed().with_timeout(kGreetingLimit);
  GODWIT_CO_TRY(std::string greeting, co_await read_greeting(context, client));
  if (greeting_of(greeting) != Greeting::cancel) {
    if (sessions_.count() + beginning_ > options_.max_sessions) {
      std::string full = refusal("53300", "godwit has no room for another session",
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
    if (greeting_of(greeting) != Greeting::cancel) {
      ++counts_.begun;
      sessions_.begin(std::move(client), std::move(found->socket), std::move(found->server),
                      greeting);
      co_return Result<void>();
    }
  }
  co_await cancel_at_all(access, std::move(greeting));
  co_return Result<void>();
}

/// Waits for one that takes it, at most as long as the options say.
Task<Found> PostgresProxy::find_server(Access access) {
  const Context patient = until_closed().with_timeout(options_.patience);
  Result<Found> found = co_await connect_to_one(patient, access);
  if (found) co_return std::move(found);
  ++counts_.waiting;
  while (!found && found.error().retry() == Retry::later && patient.check()) {
    {
      const CancelScope until(patient, waiting_.token());
      const auto waiting = static_cast<Duration::rep>(counts_.waiting);
      const Duration pause = kTryAgain + Duration(1s) * waiting / kMostTries;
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
  Result<Found> found = fail(Error(Code::unavailable, "no server leads now")
                                 .with_hint("try again; 'godwit pg status' shows the servers"));
  const std::vector<ServerAddress> servers = servers_for(access);
  for (const ServerAddress& address : servers) {
    std::shared_ptr<Server> server = sessions_.server_at(address, access);
    Result<Socket> socket = co_await connect(context, address);
    if (!socket) {
      found = fail(std::move(socket).error());
    } else if (sessions_.may_pass(*server)) {
      co_return Found{.socket = *std::move(socket), .server = std::move(server)};
    }
  }
  co_return std::move(found);
}

Task<Socket> PostgresProxy::connect(const Context& context, const ServerAddress& server) {
  GODWIT_CO_TRY(const Names::Addresses addresses, co_await names_.look_up(context, server.host));
  Result<Socket> socket = fail(Code::unavailable, "'" + server.host + "' has no address");
  for (const asio::ip::address& address : addresses) {
    const Context brief = context.with_timeout(kConnectLimit);
    const SocketAddress to(address, server.port);
    socket = co_await connect_from_outside(brief, to);
    if (socket) break;
  }
  co_return std::move(socket);
}

/// The best first.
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

/// Passes on a client's request for encryption and the server's answer. To a "no" the client says
/// more in plain words, which this returns: it may want to cancel what another server does.
Task<std::string> PostgresProxy::ask_for_encryption(const Socket& client, const Found& found,
                                                    std::string greeting) {
  const Context context = until_closed().with_timeout(kGreetingLimit);
  while (greeting_of(greeting) == Greeting::encryption) {
    if (!sessions_.may_pass(*found.server)) co_return fail(Code::unavailable, "it leads no more");
    tell(found.socket, greeting);
    std::string answer;
    GODWIT_CO_CHECK(co_await read_exactly(context, found.socket, 1, answer));
    tell(client, answer);
    if (answer != "N") co_return "";
    GODWIT_CO_TRY(greeting, co_await read_greeting(context, client));
  }
  co_return std::move(greeting);
}

/// Tells the client why. Where it asks for encryption it would not believe that, so it gets a "no"
/// first.
Task<void> PostgresProxy::refuse(const Socket& client, std::string greeting, std::string response) {
  ++counts_.refused;
  const Context context = until_closed().with_timeout(kGreetingLimit);
  while (greeting_of(greeting) == Greeting::encryption) {
    tell(client, "N");
    GODWIT_CO_TRY(greeting, co_await read_greeting(context, client));
  }
  if (greeting_of(greeting) == Greeting::start) tell(client, response);
  co_return Result<void>();
}

/// Only the server of the session knows its key: each that it may have is asked.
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
  if (!socket || !proxy.sessions_.may_pass(*server)) co_return;
  tell(*socket, request);
  std::string answer;  // there is none: it closes the connection when it is done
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
