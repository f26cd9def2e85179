#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <string>
#include <utility>

#include "world/context.h"
#include "world/socket_watch.h"

namespace godwit::patroni {

/// A TCP connection, or a port that takes them. Never blocks; closed with this.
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
  /// Closing it resets the connection, and drops what the other side has not got yet.
  void reset_when_closed();

 private:
  int number_ = -1;
};

using SocketAddress = asio::ip::tcp::endpoint;

/// "10.0.0.1:5432", "[::1]:5432". Failure: invalid_argument, also for names.
[[nodiscard]] Result<SocketAddress> parse_socket_address(const std::string& text);

/// Failure: precondition_failed when the port is taken; permission_denied; invalid_argument for
/// an address of another machine.
[[nodiscard]] Result<Socket> listen_at(const SocketAddress& address);

/// Connects from an address of this machine that is not loopback, wherever the server is.
/// Failure: unavailable, `Retry::never` where this machine has no such address; timed_out;
/// cancelled.
[[nodiscard]] Task<Socket> connect_from_outside(const Context& context,
                                                const SocketAddress& server);

/// Waits until the socket can be read or written. Failure: timed_out, cancelled.
[[nodiscard]] Task<void> wait_for(const Context& context, const Socket& socket, Ready ready);

/// Reads exactly `size` bytes behind what `into` has.
/// Failure: timed_out, cancelled; unavailable when the other side ends before.
[[nodiscard]] Task<void> read_exactly(const Context& context, const Socket& socket,
                                      std::size_t size, std::string& into);

}  // namespace godwit::patroni
