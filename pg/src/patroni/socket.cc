#include "patroni/socket.h"

#include <fmt/format.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <boost/asio/ip/address.hpp>
#include <cerrno>
#include <memory>
#include <optional>
#include <system_error>

#include "base/integer.h"

namespace godwit::patroni {
namespace {

/// Detects a vanished machine in about a minute.
constexpr Keepalive kSessionKeepalive{.idle_seconds = 30, .interval_seconds = 10, .probes = 3};

std::string message_of(int error) { return std::generic_category().message(error); }

void set(int socket, int level, int option, int value) {
  (void)::setsockopt(socket, level, option, &value, sizeof value);
}

std::unexpected<Error> connect_error(const std::string& server, int error) {
  return fail(Code::unavailable,
              fmt::format("cannot connect to {}: {}", server, message_of(error)));
}

Socket open_socket(const SocketAddress& address) {
  Socket socket(
      ::socket(address.protocol().family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!socket.is_open()) return socket;
  set(socket.number(), IPPROTO_TCP, TCP_NODELAY, 1);
  socket.set_keepalive(kSessionKeepalive);
  return socket;
}

bool is_loopback(const asio::ip::address& address) {
  if (address.is_v6() && address.to_v6().is_v4_mapped()) {
    return asio::ip::make_address_v4(asio::ip::v4_mapped, address.to_v6()).is_loopback();
  }
  return address.is_loopback();
}

/// Returns a local non-loopback address of the same family as `like`, if there is one.
std::optional<SocketAddress> non_loopback_address(const SocketAddress& like) {
  ifaddrs* raw = nullptr;
  if (::getifaddrs(&raw) != 0) return std::nullopt;
  const std::unique_ptr<ifaddrs, decltype(&::freeifaddrs)> list(raw, &::freeifaddrs);
  for (const ifaddrs* entry = list.get(); entry != nullptr; entry = entry->ifa_next) {
    if (entry->ifa_addr == nullptr || entry->ifa_addr->sa_family != like.protocol().family())
      continue;
    SocketAddress found = like;
    std::copy_n(reinterpret_cast<const char*>(entry->ifa_addr), found.size(),
                reinterpret_cast<char*>(found.data()));
    found.port(0);
    const asio::ip::address address = found.address();
    const bool is_link_local = address.is_v6() && address.to_v6().is_link_local();
    if (!is_loopback(address) && !is_link_local) return found;
  }
  return std::nullopt;
}

std::unexpected<Error> only_loopback(const std::string& server) {
  return fail(
      Error(Code::unavailable, fmt::format("cannot connect to {}: this machine has only loopback "
                                           "addresses, from which PostgreSQL may trust any client",
                                           server))
          .with(Retry::never)
          .with_hint("give PostgreSQL's network address, not a loopback address"));
}

std::string name_of(const SocketAddress& address) {
  const std::string host = address.address().to_string();
  return fmt::format("{}:{}", address.address().is_v6() ? fmt::format("[{}]", host) : host,
                     address.port());
}

/// Checks that a non-blocking connect succeeded and did not use a loopback source address.
Result<void> check_connected(const Socket& socket, const std::string& server) {
  int error = 0;
  socklen_t size = sizeof error;
  ::getsockopt(socket.number(), SOL_SOCKET, SO_ERROR, &error, &size);
  if (error != 0) return connect_error(server, error);
  SocketAddress own;
  socklen_t length = static_cast<socklen_t>(own.capacity());
  if (::getsockname(socket.number(), own.data(), &length) != 0 || is_loopback(own.address())) {
    return only_loopback(server);
  }
  return {};
}

}  // namespace

void Socket::close() {
  if (is_open()) ::close(std::exchange(number_, -1));
}

void Socket::set_keepalive(const Keepalive& keepalive) const {
  set(number_, SOL_SOCKET, SO_KEEPALIVE, 1);
  set(number_, IPPROTO_TCP, TCP_KEEPIDLE, keepalive.idle_seconds);
  set(number_, IPPROTO_TCP, TCP_KEEPINTVL, keepalive.interval_seconds);
  set(number_, IPPROTO_TCP, TCP_KEEPCNT, keepalive.probes);
}

void Socket::reset_when_closed() {
  const linger no_linger{.l_onoff = 1, .l_linger = 0};
  (void)::setsockopt(number_, SOL_SOCKET, SO_LINGER, &no_linger, sizeof no_linger);
}

Result<SocketAddress> parse_socket_address(const std::string& text) {
  const std::size_t colon = text.rfind(':');
  std::string host = text.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  const std::string digits = colon == std::string::npos ? "" : text.substr(colon + 1);
  const auto port = parse_integer<std::uint16_t>(digits).value_or(0);
  boost::system::error_code not_an_address;
  const auto address = asio::ip::make_address(host, not_an_address);
  if (not_an_address || port == 0) {
    return fail(
        Error(Code::invalid_argument, fmt::format("'{}' is not an IP address with a port", text))
            .with_hint("for example 0.0.0.0:5000 or [::]:5000"));
  }
  return SocketAddress(address, port);
}

Result<Socket> listen_at(const SocketAddress& address) {
  Socket socket = open_socket(address);
  set(socket.number(), SOL_SOCKET, SO_REUSEADDR, 1);
  const bool listens =
      ::bind(socket.number(), address.data(), static_cast<socklen_t>(address.size())) == 0 &&
      ::listen(socket.number(), SOMAXCONN) == 0;
  if (listens) return socket;
  const int error = errno;
  const std::string what =
      fmt::format("cannot listen on {}: {}", name_of(address), message_of(error));
  if (error == EADDRINUSE) {
    return fail(Error(Code::precondition_failed, what).with_hint("is godwit-pg already running?"));
  }
  if (error == EACCES) {
    return fail(Error(Code::permission_denied, what).with_hint("ports below 1024 require root"));
  }
  return fail(
      Error(Code::invalid_argument, what).with_hint("does the address belong to this machine?"));
}

Task<Socket> connect_from_non_loopback(const Context& context, const SocketAddress& server) {
  const std::string name = name_of(server);
  Socket socket = open_socket(server);
  if (!socket.is_open()) co_return connect_error(name, errno);
  if (is_loopback(server.address())) {
    const std::optional<SocketAddress> own = non_loopback_address(server);
    if (!own) co_return only_loopback(name);
    // Defer port selection to connect(), so that ports can be shared between destinations.
    set(socket.number(), IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, 1);
    if (::bind(socket.number(), own->data(), static_cast<socklen_t>(own->size())) != 0) {
      co_return fail(Code::unavailable, fmt::format("cannot connect to {} from {}: {}", name,
                                                    own->address().to_string(), message_of(errno)));
    }
  }
  const int begun =
      ::connect(socket.number(), server.data(), static_cast<socklen_t>(server.size()));
  if (begun != 0 && errno != EINPROGRESS) co_return connect_error(name, errno);
  if (begun != 0) {
    Result<void> ready = co_await wait_for(context, socket, Ready::to_write);
    if (!ready) co_return fail(std::move(ready).error().with_context("connect to " + name));
  }
  GODWIT_CO_CHECK(check_connected(socket, name));
  co_return std::move(socket);
}

Task<void> wait_for(const Context& context, const Socket& socket, Ready ready) {
  SocketWatch watch(context.world(), socket.number());
  co_return co_await watch.wait(context, ready);
}

Task<void> read_exactly(const Context& context, const Socket& socket, std::size_t size,
                        std::string& into) {
  std::size_t have = into.size();
  into.resize(have + size);
  while (have < into.size()) {
    const auto count = ::recv(socket.number(), into.data() + have, into.size() - have, 0);
    if (count > 0) {
      have += static_cast<std::size_t>(count);
    } else if (count < 0 && errno == EAGAIN) {
      GODWIT_CO_CHECK(co_await wait_for(context, socket, Ready::to_read));
    } else {
      co_return fail(Code::unavailable, "the client disconnected");
    }
  }
  co_return Result<void>();
}

}  // namespace godwit::patroni
