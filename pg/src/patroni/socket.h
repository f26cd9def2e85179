#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <string>
#include <utility>

#include "world/context.h"
#include "world/socket_watch.h"

namespace godwit::patroni {

/// TCP keepalive settings.
struct Keepalive {
  int idle_seconds;      ///< idle time before the first probe
  int interval_seconds;  ///< time between probes
  int probes;            ///< unanswered probes after which the connection fails
};

/// Owns a non-blocking TCP socket, either connected or listening.
class Socket {
 public:
  Socket() = default;
  explicit Socket(int number) : number_(number) {}
  Socket(Socket&& other) noexcept : number_(std::exchange(other.number_, -1)) {}
  Socket& operator=(Socket&& other) noexcept {
    std::swap(number_, other.number_);
    return *this;
  }
  ~Socket() { close(); }

  [[nodiscard]] int number() const { return number_; }
  [[nodiscard]] bool is_open() const { return number_ >= 0; }
  void close();
  void set_keepalive(const Keepalive& keepalive) const;
  /// Makes close() reset the connection and discard unsent data.
  void reset_when_closed();

 private:
  int number_ = -1;
};

using SocketAddress = asio::ip::tcp::endpoint;

/// Parses "10.0.0.1:5432" or "[::1]:5432". Errors: invalid_argument, also for host names.
[[nodiscard]] Result<SocketAddress> parse_socket_address(const std::string& text);

/// Opens a listening socket. Errors: precondition_failed (port in use), permission_denied,
/// invalid_argument (not a local address).
[[nodiscard]] Result<Socket> listen_at(const SocketAddress& address);

/// Connects from a non-loopback source address, even to a local server.
/// Errors: unavailable (not retryable if there is no such address), timed_out, cancelled.
[[nodiscard]] Task<Socket> connect_from_non_loopback(const Context& context,
                                                     const SocketAddress& server);

/// Waits until the socket is readable or writable. Errors: timed_out, cancelled.
[[nodiscard]] Task<void> wait_for(const Context& context, const Socket& socket, Ready ready);

/// Appends exactly `size` bytes to `into`.
/// Errors: timed_out, cancelled; unavailable if the peer closes first.
[[nodiscard]] Task<void> read_exactly(const Context& context, const Socket& socket,
                                      std::size_t size, std::string& into);

}  // namespace godwit::patroni
