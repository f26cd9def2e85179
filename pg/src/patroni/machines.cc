#include "patroni/machines.h"

#include <fmt/format.h>
#include <sys/socket.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <utility>

#include "postgres/connection.h"
#include "postgres/number.h"
#include "world/command.h"

namespace godwit::patroni {
namespace {

/// Makes the idle connection detect an unreachable machine in seconds.
constexpr Keepalive kFastKeepalive{.idle_seconds = 1, .interval_seconds = 1, .probes = 2};
constexpr Duration kLoginRetryDelay = std::chrono::seconds(5);

asio::awaitable<Port> try_address(const Context& context, const SocketAddress& address,
                                  Socket& socket) {
  socket =
      Socket(::socket(address.protocol().family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const auto size = static_cast<socklen_t>(address.size());
  int error = ::connect(socket.number(), address.data(), size) == 0 ? 0 : errno;
  if (error == EINPROGRESS) {
    const Result<void> waited = co_await wait_for(context, socket, Ready::to_write);
    if (!waited) co_return Port::silent;
    socklen_t length = sizeof error;
    ::getsockopt(socket.number(), SOL_SOCKET, SO_ERROR, &error, &length);
  }
  if (error == 0) co_return Port::open;
  co_return error == ECONNREFUSED ? Port::refused : Port::silent;
}

/// A connection to one standby, reused between queries.
struct Session {
  postgres::Address address;
  std::unique_ptr<postgres::Connection> connection;
  MonoTime next_login{};  ///< earliest retry after a rejected login
};

/// Queries a standby's WAL receiver. Blocks.
Wal query_wal_receiver(Session& session, MonoTime now, const postgres::WaitLimit& until) {
  using postgres::Connection;
  // The server may have closed the cached connection.
  if (session.connection && !session.connection->is_reusable()) session.connection.reset();
  if (!session.connection) {
    if (now < session.next_login) return {};
    postgres::Reached reached{};
    auto opened = Connection::open(session.address, Connection::Use::monitor, until, reached);
    // Back off, because the server logs every rejected login.
    if (!opened && reached == postgres::Reached::server)
      session.next_login = now + kLoginRetryDelay;
    if (!opened) return {};
    session.connection = *std::move(opened);
  }
  constexpr std::string_view kStream =
      "select status, sender_host || ':' || sender_port, (1000 * extract(epoch from "
      "clock_timestamp() - last_msg_receipt_time))::bigint from pg_stat_wal_receiver";
  const auto rows = session.connection->run({.sql = kStream}, until);
  if (!rows) {
    session.connection.reset();
    return {};
  }
  if (rows->size() == 0) return {.stream = WalStream::ended};
  const std::optional<std::string_view> status = rows->at(0, 0);
  if (!status) return {};
  Wal wal{.stream = status == "streaming" ? WalStream::streaming : WalStream::ended,
          .sender = std::string(rows->at(0, 1).value_or(""))};
  const auto last_message_age = postgres::number<std::int64_t>(*rows, 2);
  if (last_message_age) wal.last_message_age = std::chrono::milliseconds(*last_message_age);
  return wal;
}

class RealMachines final : public Machines {
 public:
  RealMachines(World& world, http::DnsCache& names, std::vector<postgres::Address> logins,
               std::string fence_command)
      : world_(world),
        names_(names),
        logins_(std::move(logins)),
        fence_command_(std::move(fence_command)) {}

  asio::awaitable<Connected> connect(const Context& context, const std::string& host,
                                     std::uint16_t port) override {
    const Result<http::Addresses> addresses = co_await names_.look_up(context, host);
    Connected found;
    if (!addresses) co_return found;
    const auto socket = std::make_shared<Socket>();
    for (const asio::ip::address& each : *addresses) {
      const SocketAddress address(each, port);
      found.port = co_await try_address(context, address, *socket);
      if (found.port == Port::open) found.socket = socket;
      if (found.socket) break;
    }
    co_return found;
  }

  asio::awaitable<void> wait_for_close(const Context& context, SharedSocket socket) override {
    socket->set_keepalive(kFastKeepalive);
    (void)co_await wait_for(context, *socket, Ready::to_read);
  }

  asio::awaitable<Wal> query_standby(const Context& context, const Member& standby) override {
    const std::shared_ptr<Session> session = co_await session_with(context, standby);
    std::atomic<bool> is_cancelled = context.cancel().cancelled();
    const CancelRegistration stop = context.cancel().on_cancel([&] { is_cancelled = true; });
    const postgres::WaitLimit until{.deadline = context.deadline(),
                                    .should_abort = [&] { return is_cancelled.load(); }};
    auto work = [&, now = world_.mono_now()] { return query_wal_receiver(*session, now, until); };
    co_return co_await run_blocking(world_, std::move(work));
  }

  Task<void> fence(const Context& context, const Member& leader) override {
    const std::vector<std::string> arguments{leader.name, leader.host};
    GODWIT_CO_CHECK(
        co_await run_command(context, fence_command_, arguments, CommandOutput::merged));
    co_return Result<void>();
  }

 private:
  asio::awaitable<std::shared_ptr<Session>> session_with(const Context& context,
                                                         const Member& standby) {
    const std::string name = fmt::format("{}:{}", standby.host, standby.port);
    if (const auto cached = sessions_.find(name); cached != sessions_.end())
      co_return cached->second;
    const auto session = std::make_shared<Session>();
    session->address = co_await login_for(context, names_, logins_, standby);
    sessions_[name] = session;
    co_return session;
  }

  World& world_;
  http::DnsCache& names_;
  const std::vector<postgres::Address> logins_;
  const std::string fence_command_;
  std::map<std::string, std::shared_ptr<Session>> sessions_;
};

}  // namespace

asio::awaitable<postgres::Address> login_for(const Context& context, http::DnsCache& names,
                                             const std::vector<postgres::Address>& logins,
                                             const Member& member) {
  GODWIT_ASSERT(!logins.empty());
  const std::string port = fmt::format(":{}", member.port);
  const auto named = std::ranges::find(logins, member.host + port, &postgres::Address::name);
  if (named != logins.end()) co_return *named;
  const Result<http::Addresses> wanted = co_await names.look_up(context, member.host);
  for (const postgres::Address& each : logins) {
    if (!wanted || !each.name.ends_with(port)) continue;
    std::string host = each.setting("hostaddr");
    if (host.empty()) host = each.name.substr(0, each.name.size() - port.size());
    const Result<http::Addresses> found = co_await names.look_up(context, host);
    if (found && std::ranges::find_first_of(*found, *wanted) != found->end()) co_return each;
  }
  co_return logins.front().moved_to(member.host, member.port);
}

std::unique_ptr<Machines> make_machines(World& world, http::DnsCache& names,
                                        std::vector<postgres::Address> logins,
                                        std::string fence_command) {
  return std::make_unique<RealMachines>(world, names, std::move(logins), std::move(fence_command));
}

}  // namespace godwit::patroni
